/**
 * The secret of references and the names of routes. The first process stores each, so all agree without configuration.
 *
 * @module
 */

import type { RouteStore } from '../../../../contracts/store/operation/route-name-store.ts'
import type { ReferenceStore } from '../../../../contracts/store/operation/url-reference-store.ts'
import type { MongoDatabase } from '../connection/call-runner.ts'
import { refuseNewerFormat } from '../connection/errors.ts'
import { ROUTE_FORMAT, ROUTES, SECRET_FORMAT, SECRETS } from './secret-and-route-documents.ts'

const SECRET_BYTES = 32

export function mongoReferences(database: MongoDatabase): ReferenceStore {
  return {
    async secret() {
      const filter = { _id: 'reference' }
      const stored = await database.run('reading the secret of references', async () => {
        const secrets = database.collection(SECRETS)
        const made = { format: SECRET_FORMAT, value: crypto.getRandomValues(new Uint8Array(SECRET_BYTES)) }
        const options = { upsert: true, returnDocument: 'after' }
        return (
          (await secrets.findOne(filter)) ?? (await secrets.findOneAndUpdate(filter, { $setOnInsert: made }, options))
        )
      })
      if (stored !== null) refuseNewerFormat('The secret of references', stored, SECRET_FORMAT)
      if (stored?.value.byteLength !== SECRET_BYTES)
        throw new Error(`${SECRETS.name} has no secret of ${SECRET_BYTES} bytes`)
      return stored.value
    },
    // No release has used this store without the secret.
    isOlder: async () => false,
  }
}

export function mongoRoutes(database: MongoDatabase): RouteStore {
  return {
    async names(identity) {
      const route = await database.run('reading the name of a route', () =>
        database.collection(ROUTES).findOne({ _id: identity }),
      )
      if (route === null) return []
      refuseNewerFormat('The name of a route', route, ROUTE_FORMAT)
      return [route.name]
    },
    async add(identity, name) {
      const update = { $setOnInsert: { format: ROUTE_FORMAT, name } }
      await database.run('storing the name of a route', () =>
        database.collection(ROUTES).updateOne({ _id: identity }, update, { upsert: true }),
      )
    },
  }
}
