/**
 * PostgreSQL is killed (SIGKILL of the postmaster and all its backends) and started again under load.
 */
import pg from 'pg'
import { expect, test } from 'vitest'
import { postgres } from '../../src/adapters/stores/postgres/index.ts'
import { createOnce, isOnceError } from '../../src/index.ts'
import { crashServer } from '../support/services/crash.ts'
import { startChosenPostgres } from '../support/services/versions.ts'

const CALLERS = 12
const KEYS_EACH = 40
const CRASHES = 2
const BOUND_MS = 90_000

test(
  'I2, I12: PostgreSQL killed and restarted under load loses no acknowledged outcome, repeats none, and all settles',
  async () => {
    const server = await startChosenPostgres()
    const pool = new pg.Pool({ connectionString: server.url, pipeline: true, max: 8 })
    try {
      const once = createOnce({ store: postgres(pool) })
      await once.migrate()
      await pool.query('create table orders (ref text not null)')
      const acknowledged: string[] = []
      let done = 0
      const deadline = performance.now() + BOUND_MS
      const place = async (key: string): Promise<void> => {
        for (;;) {
          if (performance.now() > deadline) throw new Error(`${key} did not settle`)
          try {
            await once.transaction({ scope: 'crash', key, payload: key }, async ({ tx, outbox }) => {
              await tx.query({ text: 'insert into orders (ref) values ($1)', values: [key] })
              await outbox.add({ topic: 'order.created.v1', payload: { key } })
            })
            acknowledged.push(key)
            return
          } catch (error) {
            // The promise to a caller: until it gets an outcome, the same key may be sent again.
            if (!isOnceError(error) || !error.retryable) throw error
            await new Promise((resolve) => setTimeout(resolve, 50))
          }
        }
      }
      const callers = Array.from({ length: CALLERS }, async (_, caller) => {
        for (let index = 0; index < KEYS_EACH; index++) {
          await place(`${caller}-${index}`)
          done += 1
        }
      })
      const load = Promise.all(callers)
      for (let crash = 1; crash <= CRASHES; crash++) {
        const reached = (CALLERS * KEYS_EACH * crash) / (CRASHES + 1)
        await expect.poll(() => done, { timeout: BOUND_MS, interval: 5 }).toBeGreaterThanOrEqual(reached)
        crashServer(server.dataDir)
        await expect
          .poll(
            () =>
              server.start().then(
                () => true,
                () => false,
              ),
            { timeout: BOUND_MS, interval: 200 },
          )
          .toBe(true)
      }
      await load
      expect(acknowledged).toHaveLength(CALLERS * KEYS_EACH)
      const orders = await pool.query('select ref, count(*)::int as n from orders group by ref')
      expect(orders.rows.filter(({ n }) => n !== 1)).toEqual([])
      expect(orders.rows).toHaveLength(CALLERS * KEYS_EACH)
      const messages = await pool.query('select count(*)::int as n from effectively_once.outbox')
      expect(messages.rows[0].n).toBe(CALLERS * KEYS_EACH)
      // Every outcome is replayed unchanged.
      const replay = await once.transaction({ scope: 'crash', key: '0-0', payload: '0-0' }, () => undefined)
      expect(replay.replayed).toBe(true)
    } finally {
      await pool.end()
      await server.stop()
    }
  },
  BOUND_MS * 2,
)
