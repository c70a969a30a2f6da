/**
 * MikroORM 6: each of its connections, the primary and every replica, is an instance of Knex.
 *
 * @module
 */

import { hasMethod } from '../../../../shared/unknown-values.ts'
import type { PlainPool } from '../guarded/plain-pool.ts'
import { refuseOtherDatabase } from './choose-connection.ts'
import { startJoinCheck } from './join-check.ts'
import { isKnex, type Knex, lendToKnex } from './knex.ts'

interface Connection {
  getKnex(): Knex
  transactional(work: () => Promise<void>): Promise<void>
  getConnectionOptions(): { readonly database?: string; readonly types?: object }
}

interface MikroOrm {
  readonly driver: { readonly connection: Connection; readonly replicas: readonly Connection[] }
}

export function isMikroOrm(value: unknown): value is MikroOrm {
  return hasMethod(value, 'driver', 'connection', 'getKnex') && isKnex((value as MikroOrm).driver.connection.getKnex())
}

export function joinMikroOrm({ driver }: MikroOrm, plain: PlainPool): void {
  refuseOtherDatabase('MikroORM', driver.connection.getConnectionOptions(), plain)
  for (const connection of [driver.connection, ...driver.replicas]) {
    const getKnex = connection.getKnex.bind(connection)
    let joined: Knex | undefined
    // `connect()` and `reconnect()` replace the instance.
    connection.getKnex = () => {
      const knex = getKnex()
      if (knex !== joined) lendToKnex(knex, plain, connection.getConnectionOptions().types)
      joined = knex
      return knex
    }
    // The application may hold the present instance already.
    connection.getKnex()
  }
  // Its `execute` would connect, and log the failure.
  startJoinCheck(
    'MikroORM',
    plain,
    () => driver.connection.getKnex().raw?.('select 1'),
    () => driver.connection.transactional(async () => {}),
  )
}
