// Written by `npm run schema`, which raises the revision if the checksum of the functions has changed.
export const REVISION = {
  revision: 9,
  checksum: 'afabf863b078c74a520c54ee433f3a117160e754da2ae3f94f94256380d3836c',
}
