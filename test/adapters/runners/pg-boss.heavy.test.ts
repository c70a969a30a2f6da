import type { Job } from 'pg-boss'
import { afterAll, expect, test, vi } from 'vitest'
import { workHandler } from '../../../src/adapters/runners/pg-boss/index.ts'
import { rejected } from '../../../src/index.ts'
import { eventually } from '../../support/eventually.ts'
import { charging, type Handle, startBoss } from './boss.ts'
import { type Data, latch, lostCharge } from './scene.ts'

vi.setConfig({ maxConcurrency: 20 })

const { scene, boss, open, close } = await startBoss(8)
afterAll(close)

test.concurrent('R37: a second job of the same intent is completed with the stored result, and nothing is charged', async () => {
  const q = open(
    workHandler(scene.once, boss, charging, async ({ tx }, job) => {
      await tx.query('insert into charges (ref) values ($1)', [job.data.order])
      return { charged: job.data.order }
    }),
  )
  const ids = [await q.send({ order: 'a' }), await q.send({ order: 'a' })]
  await q.start()
  for (const id of ids) expect(await q.ended(id)).toMatchObject({ state: 'completed', output: { charged: 'a' } })
  expect(await scene.charges('a')).toBe(1)
})

test.concurrent('SC50, B28: two jobs of one intent at once: one charges, the other waits for it and uses up no retry', async () => {
  const works = latch()
  const go = latch()
  let delivered = 0
  const handle = workHandler(scene.once, boss, { ...charging, mode: 'run' }, (op, job) =>
    op.transaction('charge', async ({ tx }) => {
      await tx.query('insert into charges (ref) values ($1)', [job.data.order])
      works.open()
      await go.opened
      return { ref: job.data.order }
    }),
  )
  const counted: Handle = (jobs) => {
    delivered += jobs.length
    return handle(jobs)
  }
  const q = open(counted, {}, 2)
  const ids = [await q.send({ order: 'b' }), await q.send({ order: 'b' })]
  await q.start()
  await works.opened
  await eventually('both were delivered', () => delivered === 2)
  go.open()
  for (const id of ids) {
    expect(await q.ended(id)).toEqual({ state: 'completed', output: { ref: 'b' }, retries: 0 })
  }
  expect(await scene.charges('b')).toBe(1)
})

test.concurrent('B28: a job that finds another owner at work, time and again, keeps its retries and is never dead', async () => {
  const works = latch()
  const go = latch()
  let delivered = 0
  const handle = workHandler(scene.once, boss, { ...charging, waitMs: 0 }, async ({ tx }, job) => {
    await tx.query('insert into charges (ref) values ($1)', [job.data.order])
    works.open()
    await go.opened
    return { ref: job.data.order }
  })
  const counted: Handle = (jobs) => {
    delivered += jobs.length
    return handle(jobs)
  }
  const q = open(counted, {}, 2)
  const dead = open(async () => {})
  const options = { retryLimit: 1, deadLetter: dead.name }
  const ids = [await q.send({ order: 'long' }, options), await q.send({ order: 'long' }, options)]
  await q.start()
  await works.opened
  await eventually('the second came more often than it has retries', () => delivered >= 5)
  go.open()
  for (const id of ids) {
    expect(await q.ended(id)).toEqual({ state: 'completed', output: { ref: 'long' }, retries: 0 })
  }
  expect([await scene.charges('long'), await boss.fetch(dead.name)]).toEqual([1, []])
})

test.concurrent('I11, I12: a job whose charge is unknown for longer than it has retries comes back until it is known', async () => {
  const { seen, ...effect } = lostCharge(3)
  const unknown = { ...charging, mode: 'run', waitMs: 0 } as const
  const q = open(workHandler(scene.once, boss, unknown, async (op) => ({ charge: await op.effect('e', effect) })))
  const id = await q.send({ order: 'unknown' }, { retryLimit: 1 })
  await q.start()
  expect(await q.ended(id)).toEqual({ state: 'completed', output: { charge: 'ch_1' }, retries: 0 })
  expect(seen).toEqual({ calls: 1, asked: 3 })
})

test.concurrent('the schema of pg-boss is a name', () => {
  for (const schema of ['a b', 'x;', '']) {
    expect(() => workHandler(scene.once, boss, { ...charging, schema }, () => null)).toThrow(
      /schema must be the schema/,
    )
  }
})

test.concurrent('B28, R44: a poison job is reported and cancelled, with its retries unused', async () => {
  const told: string[] = []
  const onPoison = (_job: Job<Data>, error: { readonly code: string }) => void told.push(error.code)
  const q = open(workHandler(scene.once, boss, { ...charging, onPoison }, () => null))
  await q.start()
  await q.ended(await q.send({ order: 'c', amount: 1 }))
  expect(await q.ended(await q.send({ order: 'c', amount: 2 }))).toMatchObject({ state: 'cancelled', retries: 0 })
  expect(await q.ended(await q.send({ order: '' }))).toMatchObject({ state: 'cancelled', retries: 0 })
  expect(told).toEqual(['IDEMPOTENCY_KEY_REUSED', 'IDEMPOTENCY_KEY_MISSING'])
})

test.concurrent('a job whose call is refused is not completed, and its operation is parked', async () => {
  const call = () => new Response(null, { status: 400 })
  const q = open(
    workHandler(scene.once, boss, { ...charging, mode: 'run' }, (op) =>
      op.effect('mail', { request: null, delivery: 'at-least-once', call }),
    ),
  )
  await q.start()
  expect(await q.ended(await q.send({ order: 'refused' }))).toMatchObject({ state: 'cancelled', retries: 0 })
  const parked = await scene.once.admin.unfinished({ states: ['parked'] })
  expect(parked.map(({ key }) => key)).toContain('refused')
})

test.concurrent('a batch: each finished job is completed with its own result, and only failed jobs are retried', async () => {
  const starts = new Map<string, number>()
  const q = open(
    workHandler(scene.once, boss, charging, async ({ tx }, { data }) => {
      const start = (starts.get(data.order) ?? 0) + 1
      starts.set(data.order, start)
      await tx.query('insert into charges (ref) values ($1)', [data.order])
      if (data.order === 'f2' && start === 1) throw new Error('not yet')
      return data.order === 'f3' ? rejected('no') : { start }
    }),
    { batchSize: 5 },
  )
  const ids = [await q.send({ order: 'f1' }), await q.send({ order: 'f2' }), await q.send({ order: 'f3' })]
  await q.start()
  const ended = await Promise.all(ids.map((id) => q.ended(id)))
  expect(ended).toEqual([
    { state: 'completed', output: { start: 1 }, retries: 0 },
    { state: 'completed', output: { start: 2 }, retries: 1 },
    { state: 'completed', output: { rejected: 'no' }, retries: 0 },
  ])
  expect(Object.fromEntries(starts)).toEqual({ f1: 1, f2: 2, f3: 1 })
  expect(await scene.charges('f2')).toBe(1)
})
