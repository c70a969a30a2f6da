/** A job whose own statement takes the database down ends as poison; one that only meets an outage does not. */
import { randomUUID } from 'node:crypto'
import pg from 'pg'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { deliver } from '../../../src/adapters/runners/delivery/deliver.ts'
import { LOSSES_MAX } from '../../../src/adapters/runners/delivery/lost-connections.ts'
import { guarded } from '../../../src/adapters/runners/delivery/options.ts'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { createOnce, isOnceError } from '../../../src/index.ts'
import type { PostgresService } from '../../../tools/services/postgres.ts'
import { tcpProxy } from '../../../tools/services/tcp-proxy.ts'
import { eventually } from '../../support/eventually.ts'
import { startChosenPostgres } from '../../support/services/versions.ts'

interface Job {
  readonly order: string
}

let server: PostgresService

beforeAll(async () => {
  server = await startChosenPostgres({ forgetful: true })
  const { pool, once } = open(server.url)
  await once.migrate()
  await pool.end()
})

afterAll(() => server.stop())

function open(connectionString: string) {
  const pool = new pg.Pool({ connectionString, pipeline: true, max: 4 })
  pool.on('error', () => {})
  return { pool, once: createOnce({ store: postgres(pool, { answerTimeoutMs: 5_000, acquireTimeoutMs: 1_000 }) }) }
}

async function losses(pool: pg.Pool): Promise<number> {
  const { rows } = await pool.query(
    `select count(*)::int as n from effectively_once.operation where scope like '%connection lost%'`,
  )
  return rows[0].n
}

const poisoned: Job[] = []
const options = {
  scope: 'invoice',
  key: (job: Job) => job.order,
  attemptsMax: 1,
  onPoison: (job: Job) => void poisoned.push(job),
}
const checked = guarded<Job>('test', options, {
  own: [],
  nameOf: () => 'A job',
  dataOf: (job) => job,
  leaseMaxMs: 60_000,
})

test(`SC54: a job whose statement crashes the server is poison after ${LOSSES_MAX} deliveries, and not before`, async () => {
  const { pool, once } = open(server.url)
  const job = { order: randomUUID() }
  let started = 0
  const crash = async ({ tx }: { readonly tx: pg.PoolClient }) => {
    started += 1
    await tx.query(`copy (select 1) to program 'kill -9 $PPID'`)
  }
  const told: string[] = []
  while (told.at(-1) !== 'poison' && told.length < 3 * LOSSES_MAX) {
    const { kind } = await deliver(once, checked, crash, job, { waitMs: 0 })
    told.push(kind)
  }
  expect(told).toEqual([...Array.from({ length: LOSSES_MAX - 1 }, () => 'again'), 'poison'])
  expect([started, poisoned]).toEqual([LOSSES_MAX, [job]])
  // Others are served, also one that comes again with the same key and another statement.
  expect(await deliver(once, checked, () => 'done', { order: randomUUID() }, { waitMs: 0 })).toMatchObject({
    kind: 'done',
  })
  expect(await deliver(once, checked, () => 'mended', job, { waitMs: 0 })).toMatchObject({ result: 'mended' })
  await pool.end()
})

test('SC50: an outage makes no job poison, however often it is delivered meanwhile', async () => {
  const proxy = await tcpProxy({ target: { port: server.port } })
  const { pool, once } = open(proxy.through(server.url))
  const job = { order: randomUUID() }
  const away = async ({ tx }: { readonly tx: pg.PoolClient }) => {
    proxy.refuse()
    proxy.cut()
    await tx.query('select 1')
  }
  const before = await losses(pool)
  const first = deliver(once, checked, away, job, { waitMs: 0 })
  const ask = async ({ tx }: { readonly tx: pg.PoolClient }) => (await tx.query('select 7 as n')).rows[0].n
  const none = { kind: 'again', error: { code: 'STORE_UNAVAILABLE' } }
  await eventually('a delivery finds no connection', async () => {
    const { kind, error } = { error: undefined, ...(await deliver(once, checked, ask, job, { waitMs: 0 })) }
    return kind === 'again' && isOnceError(error, 'STORE_UNAVAILABLE')
  })
  for (let delivery = 0; delivery < 2 * LOSSES_MAX; delivery += 1) {
    expect(await deliver(once, checked, ask, job, { waitMs: 0 })).toMatchObject(none)
  }
  await proxy.pass()
  expect(await first).toMatchObject({ kind: 'again' })
  expect(await deliver(once, checked, ask, job, { waitMs: 0 })).toMatchObject({ kind: 'done', result: 7 })
  expect((await losses(pool)) - before).toBeLessThanOrEqual(1)
  await Promise.all([pool.end(), proxy.close()])
})
