// Written by `npm run schema`, which raises the revision if the checksum of the functions has changed.
export const REVISION = {
  revision: 2,
  checksum: '6ea996f71e09f541d3a1c81cc8a7c9a8ff4589364bbcc3be205f31955f55221f',
}
