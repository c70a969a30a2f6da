/**
 * Writers of the relay's crash tests: each key's writers are serialised by a row lock and number their messages, so that
 * order of commit per key is known. They roll back, use savepoints, take their transaction id long before the lock,
 * and commit late.
 */
import pg from 'pg'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { createOnce } from '../../../src/index.ts'
import { seededRandom } from '../seeded-random.ts'

export interface Writing {
  readonly url: string
  readonly seed: number
  readonly writers: number
  readonly keys: number
  readonly forMs: number
  /** They write longer until so many transactions have committed. */
  readonly commitsMin: number
}

/** The table of the application: the last number of each key. */
export const COUNTERS = 'create table counter (key text primary key, n int not null)'

export async function write({ url, seed, writers, keys, forMs, commitsMin }: Writing): Promise<void> {
  const pool = new pg.Pool({ connectionString: url, max: writers + 1 })
  const once = createOnce({ store: postgres(pool) })
  const end = performance.now() + forMs
  let commits = 0
  const one = async (random: () => number) => {
    const client = await pool.connect()
    const pause = (maxMs: number) => client.query('select pg_sleep($1::float8)', [(random() * maxMs) / 1_000])
    const number = async (key: string) => {
      const { rows } = await client.query('update counter set n = n + 1 where key = $1 returning n', [key])
      await once.in(client).outbox.add({ topic: 'crash.v1', orderingKey: key, payload: { key, n: rows[0].n } })
    }
    try {
      while (performance.now() < end || commits < commitsMin) {
        const key = `k${Math.floor(random() * keys)}`
        await client.query('begin')
        // The id of the transaction comes before its turn at the key: order of ids is not order of commits.
        if (random() < 0.5) await client.query('select pg_current_xact_id()')
        await pause(random() < 0.1 ? 40 : 4)
        if (random() < 0.2) {
          await client.query('savepoint s')
          await number(key)
          await client.query('rollback to s')
        }
        if (random() < 0.2) await client.query('savepoint t')
        await number(key)
        if (random() < 0.2) await number(key)
        await pause(random() < 0.1 ? 60 : 3)
        const commitsNow = random() >= 0.1
        await client.query(commitsNow ? 'commit' : 'rollback')
        if (commitsNow) commits += 1
      }
    } finally {
      client.release()
    }
  }
  try {
    await Promise.all(Array.from({ length: writers }, (_, index) => one(seededRandom(seed * 1_000 + index))))
  } finally {
    await pool.end()
  }
}
