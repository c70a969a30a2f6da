// Written by `npm run schema`, which raises the revision if the checksum of the functions has changed.
export const REVISION = {
  revision: 6,
  checksum: '86a7aaccc533b2e01362accccc210637866f41681279662e344625955a843dc3',
}
