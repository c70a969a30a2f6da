// Written by `npm run schema`, which raises the revision if the checksum of the functions has changed.
export const REVISION = {
  revision: 15,
  checksum: 'd35c4db6f791a4e9e703f378e0a8add1758b17ba189d0a5ac1f9e3ac4b10c483',
}
