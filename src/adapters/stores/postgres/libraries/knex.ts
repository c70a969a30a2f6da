/**
 * Knex: queries and transactions take their connection from the instance's `client`.
 *
 * @module
 */

import { hasMethod, memberOf } from '../../../../shared/unknown-values.ts'
import type { PlainPool } from '../guarded/plain-pool.ts'
import { builtOnBluebird, ConnectionChooser, refuseOtherDatabase } from './choose-connection.ts'
import { startJoinCheck } from './join-check.ts'

export interface Knex {
  raw?(text: string): object
  transaction(work: () => Promise<void>): Promise<void>
  readonly client: {
    readonly connectionSettings?: { readonly database?: string; readonly types?: object }
    readonly searchPath?: string | readonly string[]
    acquireConnection(): Promise<object>
    releaseConnection(connection: object): Promise<unknown>
  }
}

export function isKnex(value: unknown): value is Knex {
  return hasMethod(value, 'client', 'acquireConnection') && memberOf(value, 'client', 'dialect') === 'postgresql'
}

export function joinKnex(knex: Knex, plain: PlainPool): void {
  if (hasMethod(knex.raw?.(''), 'spread')) throw builtOnBluebird('Knex 0.20.11')
  refuseOtherDatabase('Knex', knex.client.connectionSettings ?? {}, plain)
  lendToKnex(knex, plain)
  // A query builder has a `client` too, and joins the instance that made it.
  if (knex.raw === undefined) return
  startJoinCheck(
    'Knex',
    plain,
    () => knex.raw?.('select 1'),
    () => knex.transaction(async () => {}),
  )
}

/** @param types - Used while the settings have none: they are missing until a function for them was first called. */
export function lendToKnex({ client }: Knex, plain: PlainPool, types?: object): void {
  const schemas = [client.searchPath ?? []].flat().map((name) => `"${name.replaceAll('"', '""')}"`)
  const setting = schemas.length === 0 ? undefined : (['search_path', schemas.join()] as const)
  const chooser = new ConnectionChooser(plain, () => ({
    types: client.connectionSettings?.types ?? types,
    setting,
    losesBeginError: true,
  }))
  const acquire = client.acquireConnection.bind(client)
  const release = client.releaseConnection.bind(client)
  client.acquireConnection = () => chooser.connect(acquire)
  client.releaseConnection = async (connection) =>
    chooser.hasLent(connection) ? connection.release() : await release(connection)
}
