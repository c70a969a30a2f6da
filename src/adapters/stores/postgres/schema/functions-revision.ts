// Written by `npm run schema`, which raises the revision if the checksum of the functions has changed.
export const REVISION = {
  revision: 10,
  checksum: '848037189cc01942d9a55fb0f7d85b99bd1465d356b3bf406845a03ecc6ddfa1',
}
