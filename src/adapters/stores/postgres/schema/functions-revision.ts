// Written by `npm run schema`, which raises the revision if the checksum of the functions has changed.
export const REVISION = {
  revision: 3,
  checksum: '108c2550e46771895802b4351b27e78b3f8ab5d76c118ab7ed10b4b32d3ce133',
}
