/** The low-water mark rises above published rows, and never above a row that can still come. */
import { randomBytes } from 'node:crypto'
import pg from 'pg'
import { afterAll, afterEach, beforeAll, expect, onTestFinished, test, vi } from 'vitest'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { outboxInsert } from '../../../src/adapters/stores/postgres/outbox/insert.ts'
import type { OutboxStore } from '../../../src/contracts/store/outbox/outbox-store.ts'
import { toRow } from '../../../src/domain/outbox/message.ts'
import { outboxLimits } from '../../../src/domain/outbox/options.ts'
import { FULL_READ_MS, RISE_MIN } from '../../../src/domain/relay/low-water-mark.ts'
import { withOverrides } from '../../../src/shared/with-overrides.ts'
import { type LowWaterMarkScene, lowWaterMarkSceneOf } from '../../support/scenes/low-water-mark.ts'
import { ACT, type Bench, openBench, SCHEMA, sink, until } from '../../support/scenes/relay.ts'

let bench: Bench
beforeAll(async () => {
  bench = await openBench()
})
afterEach(async () => {
  vi.restoreAllMocks()
  await bench.reset()
})
afterAll(() => bench.close())

const SEQUENCE = `${SCHEMA}.outbox_seq_seq`
const LATE = { topic: 'late', payload: 'late' }
const commit = () => bench.commit({ topic: 'order', payload: 0 })
const openLane = (store: OutboxStore = bench.store.outbox) => lowWaterMarkSceneOf(store, commit)

async function begin(statement = 'begin'): Promise<pg.PoolClient> {
  const client = await bench.pool.connect()
  onTestFinished(() => client.release(true))
  await client.query(statement)
  return client
}

async function expectAtTop(lane: LowWaterMarkScene): Promise<void> {
  const { lowWaterMark, last } = await lane.climb()
  expect(lowWaterMark).toBe(last + 1)
}

test('B103: an old snapshot and an old writer of another table do not hold the low-water mark', async () => {
  const old = await begin('begin isolation level repeatable read; select pg_current_xact_id()')
  await expectAtTop(await openLane())
  await old.query('rollback')
})

test.for(['commit', 'release before; commit'])(
  'B37, I8: an open writer holds the low-water mark until its %s',
  async (end) => {
    const lane = await openLane()
    const tx = await begin('begin; savepoint before')
    await bench.once.in(tx).outbox.add(LATE)
    await lane.climb()
    await tx.query(end)
    expect(await lane.payloads()).toEqual(['"late"'])
    await expectAtTop(lane)
  },
)

test('B37, I8: a writer that has drawn its number and has no transaction id yet holds the low-water mark', async () => {
  const lane = await openLane()
  // A sequence gives its caller an id whenever it writes to the log, which the first number after a checkpoint does.
  await commit()
  const gate = await begin(`
    create function wait_at_gate() returns trigger language plpgsql
      as 'begin perform pg_advisory_xact_lock_shared(7); return new; end';
    create trigger gate before insert on ${SCHEMA}.outbox for each row when (new.topic = 'late')
      execute function wait_at_gate();
    select pg_advisory_lock(7)`)
  const { text, values = [] } = outboxInsert(SCHEMA, [toRow(LATE, outboxLimits())], null)
  const inserting = bench.pool.query(text, [...values])
  const waiting = "select count(*) from pg_stat_activity where wait_event = 'advisory' and datname = current_database()"
  await until('the writer waits', () => bench.number(waiting))
  await lane.climb()
  await gate.query('select pg_advisory_unlock(7)')
  await inserting
  await gate.query('drop function wait_at_gate cascade')
  expect(await lane.payloads()).toEqual(['"late"'])
})

test('the low-water mark rises although some writer is always open', async () => {
  const lane = await openLane()
  const writers = [await begin(), await begin()]
  let turn = 0
  const look = lane.lowWaterMark.look.bind(lane.lowWaterMark)
  vi.spyOn(lane.lowWaterMark, 'look').mockImplementation(async () => {
    await writers[turn % 2]?.query(`lock ${SCHEMA}.outbox in row exclusive mode`)
    await writers[++turn % 2]?.query('rollback; begin')
    await look()
  })
  const { lowWaterMark, last } = await lane.climb()
  for (const writer of writers) await writer.query('rollback')
  expect(lowWaterMark).toBe(last)
})

test('I8: a row that is read and not settled stays above the low-water mark', async () => {
  const lane = await openLane()
  await expectAtTop(lane)
  await bench.commit([LATE, { topic: 'other', payload: 1 }])
  const inFlight = (await lane.read()).map(({ seq }) => seq)
  await lane.lowWaterMark.look()
  await lane.lowWaterMark.read({ ...lane.reading, inFlight })
  await lane.lowWaterMark.read({ ...lane.reading, pastTopics: ['late'] })
  expect(await lane.payloads()).toEqual(['"late"', '1'])
})

test('I8: a row that is too large to be read with a settlement stays above the low-water mark', async () => {
  const lane = await openLane(postgres(bench.pool).outbox)
  await expectAtTop(lane)
  await bench.commit({ topic: 'large', payload: 'x'.repeat(20_000) })
  await lane.read()
  await lane.lowWaterMark.look()
  const fresh = postgres(bench.pool).outbox
  const settled = { history: false, progress: true }
  const result = await lane.lowWaterMark.readAfter(
    (next) => fresh.settleAndRead(lane.lease, 60_000, [], settled, next),
    lane.reading,
  )
  expect(result).toMatchObject({ rows: [], more: true })
  expect(await lane.read()).toHaveLength(1)
})

test.for(['read', 'readAfterSettling'] as const)('I8: the next %s has a row that was redriven', async (read) => {
  const lane = await openLane()
  await bench.commit(LATE)
  const ids = await lane.quarantine()
  await expectAtTop(lane)
  await postgres(bench.pool).outbox.redrive(ids, ACT)
  await commit()
  expect((await lane[read]()).map(({ payload }) => payload)).toEqual(['"late"', '0'])
  await expectAtTop(lane)
})

test('I8: a sequence that begins again ends the low-water mark', async () => {
  const lane = await openLane()
  await expectAtTop(lane)
  await bench.pool.query(`alter sequence ${SEQUENCE} restart`)
  await bench.commit(LATE)
  expect(await lane.payloads()).toEqual(['"late"'])
})

test('a sequence with a cache allows no low-water mark', async () => {
  await bench.pool.query(`alter sequence ${SEQUENCE} cache 10`)
  const { lowWaterMark } = await (await openLane()).climb()
  await bench.pool.query(`alter sequence ${SEQUENCE} cache 1`)
  expect(lowWaterMark).toBeUndefined()
})

test('a row that was inserted by hand below the low-water mark is read after a minute', async () => {
  const lane = await openLane()
  const now = vi.spyOn(performance, 'now').mockReturnValue(performance.now())
  await expectAtTop(lane)
  await bench.pool.query(`insert into ${SCHEMA}.outbox overriding system value
    values (0, 1, gen_random_uuid(), 'late', null, '"late"', 'text', 'application/json', '{}')`)
  expect(await lane.payloads()).toEqual([])
  now.mockReturnValue(performance.now() + FULL_READ_MS + 1)
  expect(await lane.payloads()).toEqual(['"late"'])
})

test('I8: after a setval to a lower number, the next full read ends the low-water mark, so later rows do not wait too', async () => {
  const lane = await openLane()
  const now = vi.spyOn(performance, 'now').mockReturnValue(performance.now())
  await expectAtTop(lane)
  await bench.pool.query(`select setval('${SEQUENCE}', 1, false)`)
  await bench.commit(LATE)
  now.mockReturnValue(performance.now() + FULL_READ_MS + 1)
  expect(await lane.quarantine()).toHaveLength(1)
  await lane.read()
  await bench.commit(LATE)
  expect(await lane.payloads()).toEqual([JSON.stringify(LATE.payload)])
})

test('a role without a right on the audit reads without a low-water mark', async () => {
  const role = `relay_${randomBytes(6).toString('hex')}`
  await bench.pool.query(`create role ${role}; grant usage on schema ${SCHEMA} to ${role};
    grant all on ${SCHEMA}.outbox, ${SCHEMA}.outbox_lane to ${role}; grant select on ${SCHEMA}.progress to ${role}`)
  const pool = new pg.Pool({ connectionString: bench.url, options: `-c role=${role}` })
  onTestFinished(() => pool.end())
  expect((await (await openLane(postgres(pool).outbox)).climb()).lowWaterMark).toBeUndefined()
  expect(await bench.pending()).toBe(0)
})

test('a wrapper that passes on neither `lowWaterMark` nor `era` loses no row', async () => {
  const { outbox } = bench.store
  const lane = await openLane(
    withOverrides(outbox, {
      read: (number, inFlight, limit, bytesMax) => outbox.read(number, inFlight, limit, bytesMax),
    }),
  )
  await lane.climb()
  await bench.commit(LATE)
  expect(await lane.payloads()).toEqual(['"late"'])
})

test('SC28, I8: followers that return from below the low-water mark are published before later rows of their key', async () => {
  const { broker, bodies } = await sink(['order'])
  const { outbox } = bench.store
  const lowWaterMarks: number[] = []
  let readsBeforeReturn = -1
  const watched = withOverrides(outbox, {
    read(...given) {
      lowWaterMarks.push(given[5] ?? 0)
      return outbox.read(...given)
    },
    settleAndRead(...given) {
      lowWaterMarks.push(given[4].lowWaterMark ?? 0)
      return outbox.settleAndRead(...given)
    },
    settleParked(...given) {
      readsBeforeReturn = lowWaterMarks.length
      return outbox.settleParked(...given)
    },
  })
  await bench.relay({ broker, strictOrder: true }, watched)
  await bench.commit(['late', 'order'].map((topic) => ({ topic, orderingKey: 'a', payload: `first ${topic}` })))
  await until('both are parked', async () => (await bench.parked()) === 2)
  const follower = await bench.number(`select max(seq) from ${SCHEMA}.outbox_parked`)
  await until('the low-water mark is above them', async () => {
    await bench.pool.query(`select setval('${SEQUENCE}', nextval('${SEQUENCE}') + ${RISE_MIN})`)
    await commit()
    return lowWaterMarks.some((seq) => seq > follower)
  })
  broker.queue('late', { topics: ['late'] })
  await until('the follower has returned', async () => (await bench.parked()) === 0)
  await bench.commit({ topic: 'order', orderingKey: 'a', payload: 'second' })
  await until('the last one has arrived', () => bodies().includes('"second"'))
  expect(bodies().filter((body) => body !== '0')).toEqual(['"first order"', '"second"'])
  // The order alone can be luck: a read while the parked row is on its way lowers the low-water mark too.
  expect(lowWaterMarks[readsBeforeReturn]).toBe(0)
})
