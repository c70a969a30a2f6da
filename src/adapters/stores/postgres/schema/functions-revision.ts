// Written by `npm run schema`, which raises the revision if the checksum of the functions has changed.
export const REVISION = {
  revision: 20,
  checksum: '10713dd23339ed2bd519de1c2c51aa47b44e8e84e6ede14d44ec1b95ac16057a',
}
