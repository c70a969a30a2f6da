import {
  DelayedError,
  type Job,
  type JobsOptions,
  Queue,
  WaitingChildrenError,
  WaitingError,
  Worker,
  type WorkerOptions,
} from 'bullmq'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { processor } from '../../../src/adapters/runners/bullmq/index.ts'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { createOnce, rejected } from '../../../src/index.ts'
import { type RedisService, startRedis } from '../../../tools/services/redis.ts'
import { eventually } from '../../support/eventually.ts'
import { canStartRedis } from '../../support/redis.ts'
import { type Data, latch, lostCharge, openScene, type Scene } from './scene.ts'

describe.skipIf(!canStartRedis)('BullMQ', () => {
  let scene: Scene
  let redis: RedisService
  const closing: { close(): Promise<unknown> }[] = []

  beforeAll(async () => {
    ;[scene, redis] = await Promise.all([openScene(), startRedis()])
  })
  afterAll(async () => {
    await Promise.all(closing.map((one) => one.close()))
    await Promise.all([scene?.close(), redis?.stop()])
  })

  let queues = 0
  /** A queue of its own with workers of `handle`. */
  function open(
    handle: (job: Job<Data>, token?: string, signal?: AbortSignal) => Promise<unknown>,
    options: Partial<WorkerOptions> = {},
    workers = 1,
  ) {
    queues += 1
    const name = `q${queues}`
    const connection = { host: redis.host, port: redis.port }
    const queue = new Queue<Data>(name, { connection })
    const made = Array.from({ length: workers }, () => {
      const worker = new Worker<Data>(name, handle, { connection, concurrency: 4, drainDelay: 1, ...options })
      worker.on('error', () => {})
      return worker
    })
    closing.push(...made, queue)
    const add = (data: Data, given: JobsOptions = {}) => queue.add('charge', data, { attempts: 3, ...given })
    const ended = async (job: Job<Data>) => {
      await eventually(`job ${job.id} has ended`, async () => ['completed', 'failed'].includes(await job.getState()))
      const found = (await queue.getJob(job.id ?? '')) as Job<Data>
      return { state: await found.getState(), result: found.returnvalue as unknown, job: found }
    }
    return { name, queue, add, ended, workers: made }
  }
  const key = (job: Job<Data>) => job.data.order
  const charging = { scope: ['acme', 'charge'], key }

  test('R37: a second job of the same intent is completed with the stored result, and nothing is charged', async () => {
    const { add, ended } = open(
      processor(scene.once, charging, async ({ tx }, job) => {
        await tx.query('insert into charges (ref) values ($1)', [job.data.order])
        return { charged: job.data.order }
      }),
    )
    const first = await ended(await add({ order: 'a' }))
    const second = await ended(await add({ order: 'a' }))
    expect(first).toMatchObject({ state: 'completed', result: { charged: 'a' } })
    expect(second).toMatchObject({ state: 'completed', result: { charged: 'a' } })
    expect(await scene.charges('a')).toBe(1)
  })

  for (const mode of ['atomic', 'run'] as const) {
    test(`SC50, B28: two jobs of one intent at once, ${mode}: one charges, the other waits in "delayed" and uses up no attempt`, async () => {
      const works = latch()
      const go = latch()
      const charge = async (tx: { query(text: string, values: unknown[]): Promise<unknown> }, ref: string) => {
        await tx.query('insert into charges (ref) values ($1)', [ref])
        works.open()
        await go.opened
        return { ref }
      }
      const handle =
        mode === 'atomic'
          ? processor(scene.once, charging, ({ tx }, job) => charge(tx, job.data.order))
          : processor(scene.once, { ...charging, mode }, (op, job) =>
              op.transaction('charge', ({ tx }) => charge(tx, job.data.order)),
            )
      const { add, ended } = open(handle)
      const first = await add({ order: `b-${mode}` })
      await works.opened
      const second = await add({ order: `b-${mode}` })
      await eventually('the second one is delayed', () => second.isDelayed())
      go.open()
      expect(await ended(first)).toMatchObject({ state: 'completed', result: { ref: `b-${mode}` } })
      // In this mode the delay is five seconds. On a slow machine it is over already, and BullMQ refuses this.
      if (mode === 'run') await second.promote().catch(() => {})
      const told = await ended(second)
      expect(told).toMatchObject({ state: 'completed', result: { ref: `b-${mode}` } })
      // The one that completed it.
      expect(told.job.attemptsMade).toBe(1)
      expect(await scene.charges(`b-${mode}`)).toBe(1)
    })
  }

  test('I11, I12: a job whose charge is unknown for longer than it has attempts comes back until it is known', async () => {
    const { seen, ...effect } = lostCharge(3)
    const { add, ended } = open(processor(scene.once, { ...charging, mode: 'run' }, (op) => op.effect('e', effect)))
    const told = await ended(await add({ order: 'unknown' }, { attempts: 1 }))
    expect(told).toMatchObject({ state: 'completed', result: 'ch_1' })
    expect(seen).toEqual({ calls: 1, asked: 3 })
  })

  test('SC47, B21: a stalled job is given to a second worker while the first still works: one charge, one result', async () => {
    const works = latch()
    const go = latch()
    const stalled = latch()
    let starts = 0
    const handle = processor(scene.once, { ...charging, mode: 'run', lockDurationMs: 1_000 }, (op, job) =>
      op.transaction('charge', async ({ tx }) => {
        starts += 1
        await tx.query('insert into charges (ref) values ($1)', [job.data.order])
        works.open()
        await go.opened
        return { starts }
      }),
    )
    // Nothing renews the lock: the runner takes a living worker for dead.
    const options = { lockDuration: 1_000, lockRenewTime: 3_600_000, stalledInterval: 300, maxStalledCount: 5 }
    const { add, ended, workers } = open(handle, options, 2)
    for (const worker of workers) worker.on('stalled', () => stalled.open())
    const job = await add({ order: 'stalled' })
    await works.opened
    await stalled.opened
    await eventually('the retry has met its owner', () => job.isDelayed())
    go.open()
    expect(await ended(job)).toMatchObject({ state: 'completed', result: { starts: 1 } })
    expect(await scene.charges('stalled')).toBe(1)
  })

  test('SC48: a worker that is killed after a step is followed by another one, which does not repeat the step', async () => {
    let beside = 0
    const handle = processor(
      scene.once,
      { ...charging, scope: 'charge', mode: 'run', lockDurationMs: 1_000 },
      async (op, job) => {
        await op.transaction('charge', async ({ tx }) => {
          beside += 1
          await tx.query('insert into charges (ref) values ($1)', [job.data.order])
          return 1
        })
        return { fence: String(op.fence) }
      },
    )
    const { add, ended, name, workers } = open(handle, {
      lockDuration: 1_000,
      stalledInterval: 300,
      maxStalledCount: 50,
      autorun: false,
    })
    const job = await add({ order: 'killed' })
    await scene.dieAfterCharge({ RUNNER: 'bullmq', QUEUE: name, REDIS_PORT: String(redis.port) })
    void workers[0]?.run()
    expect(await ended(job)).toMatchObject({ state: 'completed', result: { fence: '2' } })
    expect(beside).toBe(0)
    expect(await scene.charges('killed')).toBe(1)
  })

  test('B28, R44: a poison job is reported, and fails for good at its first attempt', async () => {
    const told: string[] = []
    const onPoison = (_job: Job<Data>, error: { readonly code: string }) => void told.push(error.code)
    const { add, ended } = open(processor(scene.once, { ...charging, onPoison }, () => null))
    await ended(await add({ order: 'c', amount: 1 }))
    const mismatch = await ended(await add({ order: 'c', amount: 2 }))
    const keyless = await ended(await add({ order: '' }))
    expect([mismatch.state, keyless.state]).toEqual(['failed', 'failed'])
    expect([mismatch.job.attemptsMade, keyless.job.attemptsMade]).toEqual([1, 1])
    expect(mismatch.job.failedReason).toContain('IDEMPOTENCY_KEY_REUSED')
    expect(told).toEqual(['IDEMPOTENCY_KEY_REUSED', 'IDEMPOTENCY_KEY_MISSING'])
  })

  test('SC54: a job that has failed too often is parked, and its later deliveries do not run the handler', async () => {
    let starts = 0
    const handle = processor(scene.once, { ...charging, mode: 'run', failuresMax: 2 }, () => {
      starts += 1
      throw new Error('down')
    })
    const { add, ended } = open(handle)
    const told = await ended(await add({ order: 'parked' }, { attempts: 5 }))
    expect(told.state).toBe('failed')
    expect(told.job.failedReason).toContain('OPERATION_PARKED')
    expect(starts).toBe(2)
  })

  test('a failed handler is the runner\u2019s to retry, and a rejection is an outcome: completed, or failed for good', async () => {
    let starts = 0
    const flaky = open(
      processor(scene.once, charging, async ({ tx }, job) => {
        starts += 1
        await tx.query('insert into charges (ref) values ($1)', [job.data.order])
        if (starts === 1) throw new Error('not yet')
        return starts
      }),
    )
    expect(await flaky.ended(await flaky.add({ order: 'd' }))).toMatchObject({ state: 'completed', result: 2 })
    expect(await scene.charges('d')).toBe(1)
    const no = () => rejected({ code: 'LIMIT' })
    const plain = open(processor(scene.once, charging, no))
    const asFailure = open(processor(scene.once, { ...charging, whenRejected: 'fail' }, no))
    expect(await plain.ended(await plain.add({ order: 'e' }))).toMatchObject({
      state: 'completed',
      result: { rejected: { code: 'LIMIT' } },
    })
    const failed = await asFailure.ended(await asFailure.add({ order: 'e' }))
    expect([failed.state, failed.job.attemptsMade]).toEqual(['failed', 1])
  })

  test('B32: a cancelled job stops, its lease is given back at once, and the next delivery starts with a fence of its own', async () => {
    const works = latch()
    const fences: bigint[] = []
    let aborted = false
    const handle = processor(scene.once, { ...charging, mode: 'run' }, async (op) => {
      fences.push(op.fence)
      if (fences.length > 1) return 'done'
      op.signal.addEventListener('abort', () => {
        aborted = true
      })
      works.open()
      return await new Promise<never>(() => {})
    })
    const { add, ended, workers } = open(handle)
    const job = await add({ order: 'cancelled' })
    await works.opened
    expect(workers[0]?.cancelJob(job.id ?? '', 'not now')).toBe(true)
    expect(await ended(job)).toMatchObject({ state: 'completed', result: 'done' })
    expect(aborted).toBe(true)
    expect(fences).toEqual([1n, 2n])
    const history = await scene.once.admin.history({ scope: ['acme', 'charge'], key: 'cancelled' })
    expect(history.map(({ detail }) => detail)).toContain('stopping')
  })

  /** An object of its own, with the codes of its warnings. */
  function heard() {
    const codes: string[] = []
    const onEvent = (event: { readonly event: string; readonly code?: string }) => {
      if (event.event === 'warning' && event.code !== 'job-slow') codes.push(event.code ?? '')
    }
    return { codes, once: createOnce({ store: postgres(scene.pool), onEvent }) }
  }

  class NotYet extends DelayedError {}
  const PUT_BACK: Record<string, (job: Job<Data>, queue: Queue<Data>) => Promise<Error>> = {
    'a rate limit': (_job, queue) => queue.rateLimit(1).then(() => Worker.RateLimitError()),
    'a delay': (job) => job.moveToDelayed(Date.now(), job.token).then(() => new DelayedError()),
    'a delay with an error of its own': (job) => job.moveToDelayed(Date.now(), job.token).then(() => new NotYet()),
    'a move to wait': (job) => job.moveToWait(job.token).then(() => new WaitingError()),
    async 'a wait for children'(job, queue) {
      const parent = { id: job.id ?? '', queue: job.queueQualifiedName }
      await queue.add('child', { order: 'child' }, { parent })
      await job.moveToWaitingChildren(job.token ?? '')
      return new WaitingChildrenError()
    },
  }
  for (const [way, putBack] of Object.entries(PUT_BACK)) {
    test.each(['atomic', 'run', 'step'])(`${way} is not a failure, and uses up no attempt: %s`, async (mode) => {
      const { once, codes } = heard()
      const order = `${way} ${mode}`
      let starts = 0
      const work = async (job: Job<Data>) => {
        if (job.name === 'child') return 0
        starts += 1
        if (starts <= 3) throw await putBack(job, queue)
        return starts
      }
      const handle =
        mode === 'atomic'
          ? processor(once, charging, (_context, job) => work(job))
          : processor(once, { ...charging, mode: 'run', failuresMax: 2 }, (op, job) =>
              mode === 'run' ? work(job) : op.transaction('work', () => work(job)),
            )
      // A child waits until its parent has been moved.
      const { add, ended, queue } = open(handle, { concurrency: 1, limiter: { max: 1_000, duration: 1 } })
      expect(await ended(await add({ order }, { attempts: 1 }))).toMatchObject({ state: 'completed', result: 4 })
      expect(codes).toEqual([])
    })
  }

  test('a job that stalls more often than BullMQ allows is announced before, and reported after', async () => {
    const { once, codes } = heard()
    const told: string[] = []
    const onPoison = (job: Job<Data>, error: Error) => void told.push(`${job.data.order}: ${error.message}`)
    const go = latch()
    const handle = processor(once, { ...charging, onPoison }, () => null)
    // Each delivery outlives its lock, as it would in a killed worker.
    const stalling = async (job: Job<Data>) => {
      await handle(job)
      await go.opened
    }
    const { add, ended, workers } = open(stalling, { lockDuration: 200, skipLockRenewal: true, stalledInterval: 200 })
    workers[0]?.on('failed', handle.onFailed)
    const { state } = await ended(await add({ order: 'stalls' }, { attempts: 10 })).finally(() => go.open())
    await eventually('it is reported', () => codes.includes('job-poison'))
    expect([state, codes]).toEqual(['failed', ['job-stalled', 'job-poison']])
    expect(told).toEqual([expect.stringMatching(/^stalls: .*maxStalledCount/)])
  })

  test('wrong options are refused when the processor is made', () => {
    const handler = () => null
    const make = (options: object) => () => processor(scene.once, options as never, handler)
    expect(make({ scope: 'x' })).toThrow(/needs key/)
    expect(make({ key })).toThrow(/needs scope/)
    expect(make({ ...charging, leaseMs: 1_000 })).toThrow(/unknown option "leaseMs"/)
    expect(make({ ...charging, mode: 'run', leaseMs: 40_000 })).toThrow(
      /leaseMs must be a whole number from 1000 to 30000/,
    )
    expect(make({ ...charging, mode: 'run', leaseMs: 40_000, lockDurationMs: 60_000 })).not.toThrow()
  })
})
