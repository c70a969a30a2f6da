/** The low-water mark beside the code of the last release, prepared transactions and a server that has lost commits. */
import { randomUUID } from 'node:crypto'
import pg from 'pg'
import { afterAll, afterEach, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { RISE_MIN } from '../../../src/domain/relay/low-water-mark.ts'
import { createOnce, type LiveOnce } from '../../../src/index.ts'
import { withOverrides } from '../../../src/shared/with-overrides.ts'
import { startPostgres } from '../../../tools/services/postgres.ts'
import { codeOf, PREVIOUS, type Release } from '../../support/released-code.ts'
import { lowWaterMarkSceneOf } from '../../support/scenes/low-water-mark.ts'
import { ACT, type Bench, openBench, SCHEMA, sink, until } from '../../support/scenes/relay.ts'
import { upgradedDatabase } from '../../support/upgraded-database.ts'

const LATE = { topic: 'late', payload: 'late' }
const SEQUENCE = `${SCHEMA}.outbox_seq_seq`
const ORDER = { topic: 'order', payload: 0 }
const operation = () => ({ scope: 'low-water-mark', key: randomUUID(), payload: null })

describe('beside the code of the last release', () => {
  let release: Release
  let bench: Bench
  let old: LiveOnce<pg.PoolClient>
  beforeAll(async () => {
    release = await codeOf(PREVIOUS)
    bench = await openBench({}, upgradedDatabase)
    old = release.createOnce({ store: release.postgres(bench.pool) })
  }, 600_000)
  afterEach(() => bench.reset())
  afterAll(() => bench.close())

  test('B37, I8: its open writer holds the low-water mark', async () => {
    const lane = await lowWaterMarkSceneOf(bench.store.outbox, () => bench.commit(ORDER))
    const tx = await bench.pool.connect()
    onTestFinished(() => tx.release(true))
    await tx.query('begin')
    await old.in(tx).outbox.add(LATE)
    await lane.climb()
    await tx.query('commit')
    expect(await lane.payloads()).toEqual(['"late"'])
  })

  test('I8: the next read has a row that it redrives', async () => {
    const lane = await lowWaterMarkSceneOf(bench.store.outbox, () => bench.commit(ORDER))
    await bench.commit(LATE)
    const outbox = await lane.quarantine()
    const { lowWaterMark, last } = await lane.climb()
    expect(lowWaterMark).toBe(last + 1)
    await old.admin.redriveMessages({ outbox }, ACT)
    expect(await lane.payloads()).toEqual(['"late"'])
  })

  test('I7, I8: writers of both versions that stall after drawing their numbers keep their order', async () => {
    await bench.pool.query(`
      alter sequence ${SEQUENCE} increment ${RISE_MIN};
      create function stall() returns trigger language plpgsql
        as 'begin perform pg_sleep(random() ^ 8); return new; end';
      create trigger stall before insert on ${SCHEMA}.outbox for each row execute function stall()`)
    const { outbox } = bench.store
    const lowWaterMarks = new Set<number | undefined>()
    const watched = withOverrides(outbox, {
      read(...given) {
        lowWaterMarks.add(given[5])
        return outbox.read(...given)
      },
    })
    const { broker, bodies } = await sink()
    await bench.relay({ broker, leaseMs: 60_000 }, watched)
    const write = async (once: LiveOnce<pg.PoolClient>, key: number) => {
      const sent: string[] = []
      for (let n = 0; n < 40 || lowWaterMarks.size < 5; n++) {
        const message = { topic: 'order', orderingKey: `k${key}`, payload: [key, n] }
        const options = n % 2 === 0 ? {} : { optimistic: true }
        await once.transaction(operation(), (context) => context.outbox.add(message), options)
        sent.push(JSON.stringify(message.payload))
      }
      return sent
    }
    const written = await Promise.all([old, old, old, old, bench.once, bench.once].map(write))
    await until('all are published', async () => (await bench.pending()) === 0)
    const arrived = [...new Set(bodies())]
    expect(written.map((_, key) => arrived.filter((body) => body.startsWith(`[${key},`)))).toEqual(written)
  }, 600_000)
})

test('I8: a prepared transaction holds the low-water mark, and another server ends it', async () => {
  const server = await startPostgres({ forgetful: true, settings: { max_prepared_transactions: '2' } })
  const pool = new pg.Pool({ connectionString: server.url }).on('error', () => {})
  onTestFinished(() => pool.end().then(() => server.stop()))
  const store = postgres(pool)
  const once = createOnce({ store, quiet: true })
  await once.migrate()
  const add = (message: typeof LATE | typeof ORDER) =>
    once.transaction(operation(), ({ outbox }) => outbox.add(message))
  const lane = await lowWaterMarkSceneOf(store.outbox, () => add(ORDER))
  const tx = await pool.connect()
  await tx.query('begin')
  await once.in(tx).outbox.add(LATE)
  await lane.climb()
  await tx.query("prepare transaction 'late'")
  tx.release()
  await lane.climb()
  await pool.query("commit prepared 'late'")
  expect(await lane.payloads()).toEqual(['"late"'])

  const { lowWaterMark, last } = await lane.climb()
  expect(lowWaterMark).toBe(last + 1)
  // A promoted standby keeps the lease, and may not know the last numbers.
  await server.restart()
  await until('the server answers', () => pool.query(`select setval('${SEQUENCE}', 1)`).catch(() => false))
  await add(LATE)
  expect(await lane.payloads()).toEqual(['"late"'])
}, 600_000)
