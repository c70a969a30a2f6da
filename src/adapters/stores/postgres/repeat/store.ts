/**
 * The counts of repeats on PostgreSQL. Loaded at their first use.
 *
 * @module
 */

import type { RepeatStore } from '../../../../contracts/store/repeat-counts.ts'
import { Connections } from '../connection/connection-limiter.ts'
import type { PgClient, PgPool } from '../connection/driver-types.ts'
import { toStoreError } from '../connection/errors.ts'
import { StatementRunner } from '../connection/statement-runner.ts'
import type { PostgresSettings } from '../connection/store-settings.ts'
import { owned } from '../connection/type-parsers.ts'
import { poolMax, poolOption } from '../options.ts'
import { PostgresRetention } from '../retention/batch.ts'
import { statements } from './repeat.sql.ts'

/** A limit of its own, so that a write never takes the slot of a transaction. */
const CONNECTIONS = { limit: 1, acquireTimeoutMs: 1_000, waitersMax: 1 }

/** A write gives its connection back soon: it waits long neither for a lock, nor for the disk or a standby. */
const BEGIN =
  "begin isolation level read committed; set local lock_timeout = '500ms'; set local synchronous_commit = off; " +
  "set local idle_in_transaction_session_timeout = '10s'"

interface PoolCounts {
  readonly waitingCount?: number
  readonly totalCount?: number
  readonly idleCount?: number
}

/** @param shared - The connections of the store's transactions. */
export function repeatStore(pool: PgPool, shared: Connections<PgClient>, settings: PostgresSettings): RepeatStore {
  const sql = statements(settings.schema)
  return {
    hasRoom() {
      // postgres.js does not count its connections, so only our own transactions are known there.
      const { waitingCount = 0, totalCount = shared.held, idleCount = 0 } = pool as PoolCounts
      const inUse = totalCount - idleCount
      // The clients of PGlite share one session. A pool of one has room while it is idle, or it would never be written to.
      const max = poolOption(pool, 'embedded') === undefined ? poolMax(pool) : 1
      return waitingCount === 0 && (inUse === 0 || inUse + 1 < max)
    },
    async add(rows) {
      const statement = sql.add({
        ids: rows.map(({ id }) => id),
        parts: rows.map(({ part }) => part),
        events: rows.map(({ event }) => event),
        names: rows.map(({ name }) => name),
        counts: rows.map(({ count }) => count),
        firstAgeMs: rows.map(({ firstAgeMs }) => firstAgeMs),
        lastAgeMs: rows.map(({ lastAgeMs }) => lastAgeMs),
      })
      const write = async (client: PgClient) => {
        await client.query({ text: BEGIN })
        await client.query(owned(statement))
        await client.query({ text: 'commit' })
      }
      try {
        await new Connections(pool, CONNECTIONS).use(settings.answerTimeoutMs, write, true)
      } catch (error) {
        throw toStoreError(error, 'recording repeats', settings)
      }
    },
    async read(ids, limit) {
      const { rows } = await new StatementRunner(shared, settings).ask(sql.read({ ids, limit }), 'reading repeats')
      return rows.map((row) => ({
        id: String(row['id']),
        part: String(row['part']),
        event: String(row['event']),
        name: String(row['name']),
        count: Number(row['count']),
        firstAtMs: Number(row['first_ms']),
        lastAtMs: Number(row['last_ms']),
      }))
    },
    purge: (batch) => new PostgresRetention(shared, settings).purge('repeats', batch),
  }
}
