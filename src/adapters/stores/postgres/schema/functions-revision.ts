// Written by `npm run schema`, which raises the revision if the checksum of the functions has changed.
export const REVISION = {
  revision: 18,
  checksum: '11551655f938a766593c861bc817f6667fb65a0755206110533c21cd8591d0a0',
}
