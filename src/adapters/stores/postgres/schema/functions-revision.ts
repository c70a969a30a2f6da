// Written by `npm run schema`, which raises the revision if the checksum of the functions has changed.
export const REVISION = {
  revision: 8,
  checksum: '06fd9d6e7dee64da004cd9b5c924bf9f626ce7001d27995f9955e1a7eba1fc4b',
}
