// Written by `npm run schema`, which raises the revision if the checksum of the functions has changed.
export const REVISION = {
  revision: 19,
  checksum: '28a11c5a1869de27ce615d4fa2e14fc1419be35b300d5fba455f16990e7911e4',
}
