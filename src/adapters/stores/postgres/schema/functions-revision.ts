// Written by `npm run schema`, which raises the revision if the checksum of the functions has changed.
export const REVISION = {
  revision: 17,
  checksum: 'ab098ba4a30ca25a28d25ceb0b36636f46d6e8bd31f537030eb1b10cc7fd82bd',
}
