// Written by `npm run schema`, which raises the revision if the checksum of the functions has changed.
export const REVISION = {
  revision: 21,
  checksum: '20121e88a4e1f1790c97ee766074a8575b50ae57b290d095ce190eeae52eee22',
}
