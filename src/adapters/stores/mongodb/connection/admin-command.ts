/**
 * Admin command: the rare commands outside the Stable API, such as `shardCollection` and `connectionStatus`.
 *
 * @module
 */

import type { Document, DriverDb } from '../driver-types.ts'
import { codeOf } from './classify.ts'
import { copyOf, OUTSIDE_STABLE_API } from './heartbeat/clients.ts'

const OPTIONS = { readPreference: 'primary', raw: false } as const

/** If the application's client is strict, a second one sends the command as the same user. Throws the driver's errors. */
export async function adminCommand({ client }: DriverDb, command: Document): Promise<Document> {
  try {
    return await client.db('admin').command(command, OPTIONS)
  } catch (error) {
    if (codeOf(error) !== OUTSIDE_STABLE_API) throw error
  }
  const second = copyOf(client, { minPoolSize: 0 })
  try {
    return await second.db('admin').command(command, OPTIONS)
  } finally {
    await second.close()
  }
}
