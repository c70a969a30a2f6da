// Written by `npm run schema`, which raises the revision if the checksum of the functions has changed.
export const REVISION = {
  revision: 9,
  checksum: 'c22069c34b008b200175ced1a37727dcdf6cd5574810b538f0a95df44bd455d6',
}
