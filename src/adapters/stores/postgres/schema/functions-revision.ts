// Written by `npm run schema`, which raises the revision if the checksum of the functions has changed.
export const REVISION = {
  revision: 4,
  checksum: 'cf91a61074f1f8a08a34e22b787f37c9813292d28243dd9906fe6825425c6bf5',
}
