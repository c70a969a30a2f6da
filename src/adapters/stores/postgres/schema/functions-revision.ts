// Written by `npm run schema`, which raises the revision if the checksum of the functions has changed.
export const REVISION = {
  revision: 13,
  checksum: '8a7c010e90bcf798fb5d2b357881b650320a03cfb9ffb6b92b7eccfccfb4582a',
}
