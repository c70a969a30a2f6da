// Written by `npm run schema`, which raises the revision if the checksum of the functions has changed.
export const REVISION = {
  revision: 1,
  checksum: '7cc3e9d02ae7a06d9c72f00dc688b7749cd4af8c1da0de369e7bed7df049b659',
}
