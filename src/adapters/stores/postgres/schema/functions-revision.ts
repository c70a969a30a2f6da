// Written by `npm run schema`, which raises the revision if the checksum of the functions has changed.
export const REVISION = {
  revision: 14,
  checksum: 'e27783982834969f30bf454f50a9c3c86ba769480810ea052baa24d7a9807474',
}
