// Written by `npm run schema`, which raises the revision if the checksum of the functions has changed.
export const REVISION = {
  revision: 12,
  checksum: 'dba07046ff9d8c8c57d0f575d2cbb447320c4e12d995662858d0be249187a043',
}
