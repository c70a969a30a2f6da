/** Jobs of pg-boss whose time ends, or whose worker dies, before they are done. */
import { afterAll, expect, onTestFinished, test, vi } from 'vitest'
import { workHandler } from '../../../src/adapters/runners/pg-boss/index.ts'
import { found, notApplied } from '../../../src/index.ts'
import { migratedDatabase } from '../../support/database.ts'
import { eventually } from '../../support/eventually.ts'
import { programs, runExample } from '../../support/example.ts'
import { charging, type Handle, startBoss } from './boss.ts'
import { latch } from './scene.ts'

vi.setConfig({ maxConcurrency: 20 })

const { scene, boss, open, close } = await startBoss(5)
afterAll(close)

// It has a second to report its end, so nothing else runs at the same time.
test('I11, B28: a job whose call has taken most of its time is handed back before it expires, and uses up no retry', async () => {
  let asked = 0
  const effect = {
    request: null,
    delivery: 'reconciled',
    timeoutMs: 6_000,
    patienceMs: 0,
    call: () => new Promise<string>(() => {}),
    reconcile() {
      asked += 1
      // The first is too early to be believed, so that it would be asked again in minutes.
      return asked === 1 ? notApplied() : found('ch_1')
    },
  } as const
  const slow = { ...charging, mode: 'run' } as const
  const q = open(workHandler(scene.once, boss, slow, async (op) => ({ charge: await op.effect('e', effect) })))
  const id = await q.send({ order: 'slow' }, { expireInSeconds: 10, retryLimit: 0 })
  await q.start()
  expect(await q.ended(id)).toEqual({ state: 'completed', output: { charge: 'ch_1' }, retries: 0 })
  expect(asked).toBe(2)
})

for (const mode of ['atomic', 'run'] as const) {
  test.concurrent(`B21, SC47: an expired handler that ignores its signal runs on during its retry, ${mode}: it was aborted, and stores nothing`, async () => {
    const order = `expired-${mode}`
    const retried = latch()
    const late = latch()
    let starts = 0
    let aborted = false
    let refusal: unknown
    const charge = async (
      tx: { query(text: string, values: unknown[]): Promise<unknown> },
      signal: AbortSignal,
      next: () => Promise<unknown>,
    ) => {
      starts += 1
      await tx.query('insert into charges (ref) values ($1)', [order])
      if (starts > 1) {
        retried.open()
        return { starts }
      }
      signal.addEventListener('abort', () => {
        aborted = true
      })
      await retried.opened
      refusal = await next().then(
        () => 'not refused',
        (error: unknown) => error,
      )
      late.open()
      return { starts: 0 }
    }
    const insert = "insert into charges (ref, step) values ($1, 'late')"
    const q = open(
      mode === 'atomic'
        ? workHandler(scene.once, boss, charging, ({ tx, signal }) =>
            charge(tx, signal, () => tx.query(insert, [order])),
          )
        : workHandler(scene.once, boss, { ...charging, mode }, async (op) => {
            const own = {
              query: (text: string, values: unknown[]) =>
                op.transaction('charge', ({ tx }) => tx.query(text, values).then(() => 1)),
            }
            return await charge(own, op.signal, () =>
              op.transaction('late', ({ tx }) => tx.query(insert, [order]).then(() => 1)),
            )
          }),
      {},
      2,
    )
    const id = await q.send({ order }, { expireInSeconds: 3 })
    await q.start()
    expect(await q.ended(id)).toMatchObject({ state: 'completed', output: { starts: 2 } })
    await late.opened
    expect(aborted).toBe(true)
    expect(refusal).not.toBe('not refused')
    expect(await scene.charges(order)).toBe(1)
    const outcome = await scene.once.transaction({ ...charging, key: order, payload: { order } }, () => null)
    expect(outcome).toMatchObject({ replayed: true, value: { starts: 2 } })
  })
}

test.concurrent('SC48: a worker that is killed after a step is followed by another one, which does not repeat the step', async () => {
  let beside = 0
  const q = open(
    workHandler(scene.once, boss, { ...charging, scope: 'charge', mode: 'run', leaseMs: 1_000 }, async (op) => {
      await op.transaction('charge', async () => {
        beside += 1
        return 1
      })
      return { fence: String(op.fence) }
    }),
  )
  const id = await q.send({ order: 'killed' }, { expireInSeconds: 3 })
  await scene.dieAfterCharge({ RUNNER: 'pg-boss', QUEUE: q.name })
  await q.start()
  expect(await q.ended(id)).toMatchObject({ state: 'completed', output: { fence: '2' } })
  expect(beside).toBe(0)
  expect(await scene.charges('killed')).toBe(1)
})

test.concurrent('B28: a job of a batch that finds another owner at work comes again before it expires, without a retry', async () => {
  const works = latch()
  const go = latch()
  const owner = scene.once.transaction({ ...charging, key: 'held', payload: { order: 'held' } }, async ({ tx }) => {
    await tx.query('select')
    works.open()
    await go.opened
    return { by: 'owner' }
  })
  await works.opened
  let batches = 0
  const handle = workHandler(scene.once, boss, { ...charging, waitMs: 0 }, () => ({ by: 'job' }))
  const counted: Handle = (jobs) => {
    batches += 1
    return handle(jobs)
  }
  const q = open(counted, { batchSize: 5 })
  const ids = [await q.send({ order: 'held' }, { retryLimit: 0 }), await q.send({ order: 'free' }, { retryLimit: 0 })]
  await q.start()
  await eventually('the job came again twice', () => batches >= 3).finally(() => go.open())
  await owner
  expect(await Promise.all(ids.map((id) => q.ended(id)))).toEqual([
    { state: 'completed', output: { by: 'owner' }, retries: 0 },
    { state: 'completed', output: { by: 'job' }, retries: 0 },
  ])
})

test('the program of the guide runs on this release of pg-boss', async () => {
  const { file = '', output } = programs().find((program) => program.file.includes('pg-boss')) ?? {}
  const database = await migratedDatabase()
  onTestFinished(() => database.drop())
  expect(await runExample(file, { DATABASE_URL: database.url })).toBe(output)
})
