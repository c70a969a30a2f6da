// Written by `npm run schema`, which raises the revision if the checksum of the functions has changed.
export const REVISION = {
  revision: 22,
  checksum: '04ebac86114554f86481373bbda9318622af367ef067f63b9496713d1ea108f0',
}
