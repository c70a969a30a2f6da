// Written by `npm run schema`, which raises the revision if the checksum of the functions has changed.
export const REVISION = {
  revision: 5,
  checksum: 'e70e488ce3f1ff61471f4be320319cd7b8d1b915c74f9f48a0b0549fac85d24c',
}
