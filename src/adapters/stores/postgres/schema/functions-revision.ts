// Written by `npm run schema`, which raises the revision if the checksum of the functions has changed.
export const REVISION = {
  revision: 7,
  checksum: 'f11285d8fadf4f39c3ca06366b2fca626c6c7b6a74026d44c5015f2a41dcac66',
}
