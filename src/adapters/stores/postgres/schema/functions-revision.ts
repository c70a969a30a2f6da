// Written by `npm run schema`, which raises the revision if the checksum of the functions has changed.
export const REVISION = {
  revision: 16,
  checksum: '4ac36d731de35bb3141bf4277a5ed1ed19a54495ff505fca23f0f0eeb95e7a6e',
}
