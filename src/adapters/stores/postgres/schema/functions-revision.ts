// Written by `npm run schema`, which raises the revision if the checksum of the functions has changed.
export const REVISION = {
  revision: 11,
  checksum: '5aaa5e199257523b3d9e69ec3ce7b46a5ea184002dd997c402cd913ae9e09c4c',
}
