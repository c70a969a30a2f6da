// Written by `npm run schema`, which raises the revision if the checksum of the functions has changed.
export const REVISION = {
  revision: 8,
  checksum: '9f8ec5a53c1b5b35d130d98b20985c27db060fc98cef1ce11e0945d4d3baf29b',
}
