/** Keys that are older than their retention, on every entry point that takes a key. */
import { randomUUID } from 'node:crypto'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { idempotency } from '../../../src/adapters/frameworks/fetch/index.ts'
import { processor } from '../../../src/adapters/runners/bullmq/index.ts'
import { PARK_DELAY_MS } from '../../../src/contracts/store/job/park.ts'
import type { RouteOptions } from '../../../src/http/options.ts'
import {
  createOnce,
  found,
  type LateRepeatOptions,
  type LiveOnce,
  type Operation,
  type Warning,
} from '../../../src/index.ts'
import { withOverrides } from '../../../src/shared/with-overrides.ts'
import { ENTRY_TABLES } from '../../../tools/cli/list/entries.ts'
import { tableText } from '../../../tools/cli/table.ts'
import type { OpenStore } from '../../../tools/conformance/store/harness.ts'
import { memory } from '../../../tools/memory/store/index.ts'
import { EVERY_STORE } from './every-store.ts'
import { DAY_MS, keyOfAge } from './old-keys.ts'

const ACT = { actor: 'ann', reason: 'not in the books' }
const EXPIRED = { code: 'KEY_EXPIRED' }

describe.each(Object.entries(EVERY_STORE))('%s', (name, harness) => {
  let opened: OpenStore<unknown>
  beforeAll(async () => {
    opened = await harness.open()
  })
  afterAll(() => opened.close())

  function scene(days = 40) {
    const warnings: Warning[] = []
    const once = createOnce({ store: opened.store, onEvent: (warning) => warnings.push(warning) })
    const scope = randomUUID()
    const operation = { scope, key: keyOfAge(days), payload: 1 }
    const codes = () => warnings.map(({ code }) => code).filter((code) => code.startsWith('expired'))
    const parked = async () => (await once.admin.unfinished()).filter((job) => job.scope.includes(scope))
    const redrive = async () => await once.admin.redrive({ id: String((await parked())[0]?.id) }, ACT)
    return { once, operation, warnings, codes, parked, redrive, applied: () => opened.count(scope) }
  }

  type Call = (
    once: LiveOnce<unknown>,
    operation: Operation,
    options?: LateRepeatOptions,
  ) => Promise<{ replayed: boolean }>
  const write = (tx: unknown, { scope }: Operation) => opened.write(tx, String(scope))
  const calls: Record<string, Call> = {
    transaction: (once, operation, options) => once.transaction(operation, ({ tx }) => write(tx, operation), options),
    run: (once, operation, options) =>
      once.run(operation, (op) => op.transaction('write', ({ tx }) => write(tx, operation)), options),
  }
  if (name !== 'memory') {
    calls['statement'] = (once, operation, options) =>
      once.statement(operation, opened.writeStatement(String(operation.scope)), options)
  }

  describe.each(Object.entries(calls))('%s', (_, call) => {
    test('R39: an old key without a record runs and is reported, without the key', async () => {
      const { once, operation, warnings, codes, applied } = scene()
      await call(once, { ...operation, key: keyOfAge(29) })
      await call(once, { ...operation, key: keyOfAge(40) }, { whenExpired: 'ignore' })
      expect(codes()).toEqual([])
      await call(once, operation)
      expect([codes(), await applied()]).toEqual([['expired-applied'], 3])
      expect(warnings[0]?.message).toMatch(/\(40 days\) old, while retentionMs is 2592000000 ms \(30 days\)/)
      expect(warnings[0]?.message).not.toContain(operation.key)
    })

    test('R39: an old key with a record is replayed in silence, whatever the option', async () => {
      const { once, operation, codes } = scene()
      await call(once, operation, { whenExpired: 'ignore' })
      for (const whenExpired of ['report', 'keep', 'refuse'] as const) {
        expect(await call(once, operation, { whenExpired })).toMatchObject({ replayed: true })
        const other = call(once, { ...operation, payload: 2 }, { whenExpired })
        await expect(other).rejects.toMatchObject({ code: 'IDEMPOTENCY_KEY_REUSED' })
      }
      expect(codes()).toEqual([])
    })

    test('R39: a refused key runs nothing and stores nothing', async () => {
      const { once, operation, parked, applied } = scene()
      await expect(call(once, operation, { whenExpired: 'refuse' })).rejects.toMatchObject(EXPIRED)
      expect([await parked(), await applied()]).toEqual([[], 0])
    })

    test('R39: a kept key is parked as expired, and runs once after one redrive', async () => {
      const { once, operation, codes, parked, redrive, applied } = scene()
      const keep = () => call(once, operation, { whenExpired: 'keep' })
      for (let times = 0; times < 2; times++) await expect(keep()).rejects.toMatchObject(EXPIRED)
      expect(await parked()).toMatchObject([{ state: 'parked', reason: 'expired', key: operation.key }])
      expect([codes(), await applied()]).toEqual([['expired-kept'], 0])
      expect(await redrive()).toBe('redriven')
      const other = call(once, { ...operation, payload: 2 }, { whenExpired: 'keep' })
      await expect(other).rejects.toMatchObject({ code: 'IDEMPOTENCY_KEY_REUSED' })
      expect([await keep(), await keep()]).toMatchObject([{ replayed: false }, { replayed: true }])
      expect([await parked(), await applied()]).toEqual([[], 1])
    })
  })

  test('R39: a kept key that an operator resolves, or whose redrive is undone, stays refused', async () => {
    const { once, operation, parked, redrive, applied } = scene()
    const keep = () => once.transaction(operation, ({ tx }) => write(tx, operation), { whenExpired: 'keep' })
    await expect(keep()).rejects.toMatchObject(EXPIRED)
    const id = String((await parked())[0]?.id)
    const listed = tableText(
      ENTRY_TABLES.operations({ operations: await parked(), effects: [], outbox: [], inbox: [] }),
    )
    expect(listed).toContain('may be a repeat')
    expect(listed).not.toMatch(/Fix the cause|finish ID/)
    await redrive()
    expect(await once.admin.undo({ redrive: { id } }, ACT)).toBe('undone')
    await expect(keep()).rejects.toMatchObject(EXPIRED)
    expect(await once.admin.resolve({ id }, found(null), ACT)).toBe('resolved')
    await expect(keep()).rejects.toMatchObject(EXPIRED)
    expect([await parked(), await applied()]).toEqual([[], 0])
  })

  test('R39: concurrent retries of a kept key park it once, and apply it once after the redrive', async () => {
    const { once, operation, parked, redrive, applied } = scene()
    const options = { whenExpired: 'keep', whenInProgress: 'wait' } as const
    const retries = () =>
      Promise.allSettled([1, 2, 3].map(() => once.transaction(operation, ({ tx }) => write(tx, operation), options)))
    expect(await retries()).toMatchObject([1, 2, 3].map(() => ({ reason: EXPIRED })))
    expect(await parked()).toHaveLength(1)
    await redrive()
    expect(await retries()).toMatchObject([1, 2, 3].map(() => ({ status: 'fulfilled' })))
    expect(await applied()).toBe(1)
  })

  test('R39: once.in reports or refuses an old key when its outcome is stored', async () => {
    const { once, operation, codes, applied } = scene()
    const run = (whenExpired?: 'refuse') =>
      opened.transaction(async (tx) => {
        const answer = await once.in(tx).claim(operation)
        await write(tx, operation)
        if (answer.kind === 'claimed') await once.in(tx).succeed(answer.claim, null, { whenExpired })
      })
    await expect(run('refuse')).rejects.toMatchObject(EXPIRED)
    await run()
    expect([codes(), await applied()]).toEqual([['expired-applied'], 1])
  })

  test.each(['atomic', 'run'] as const)(
    'R39: a route in mode %s reports an old key, or answers 412 until one redrive',
    async (mode) => {
      const { once, operation, codes, redrive } = scene()
      const post = async (options: Pick<RouteOptions<Request>, 'whenExpired'>, key = keyOfAge(40)) => {
        const writes = mode === 'atomic' ? 'none' : undefined
        const all = { scope: () => operation.scope, operation: 'POST /orders', mode, writes, ...options } as const
        const route = idempotency(once, all, () => new Response('made', { status: 201 }))
        const request = new Request('http://shop.test/orders', { method: 'POST', headers: { 'idempotency-key': key } })
        return (await route(request)).status
      }
      expect([await post({ whenExpired: 'ignore' }), await post({ whenExpired: 'refuse' })]).toEqual([201, 412])
      expect(codes()).toEqual([])
      expect([await post({}), await post({ whenExpired: 'keep' }, operation.key)]).toEqual([201, 412])
      expect(codes()).toEqual(['expired-applied', 'expired-kept'])
      await redrive()
      expect(await post({ whenExpired: 'keep' }, operation.key)).toBe(201)
    },
  )

  function kindOf(once: LiveOnce<unknown>, operation: Operation, whenExpired?: LateRepeatOptions['whenExpired']) {
    const kind = once.define(`k${randomUUID()}`, {
      whenExpired,
      handler: (op, _payload: number) => op.transaction('write', ({ tx }) => write(tx, operation)),
    })
    const work = async () => {
      const worker = once.worker({ kinds: [kind], pollMs: 20 })
      await worker.start()
      await worker.drain()
      await worker.stop()
    }
    return { kind, work }
  }

  test.each(['start', 'startIn', 'run'] as const)(
    'R39: %s keeps a job with an old key, and a worker runs it after one redrive',
    async (how) => {
      const { once, operation, codes, parked, redrive, applied } = scene()
      const { kind, work } = kindOf(once, operation, 'keep')
      if (how === 'start') expect(await kind.start(operation)).toBe('started')
      if (how === 'startIn') await opened.transaction((tx) => kind.startIn(tx, operation))
      await expect(kind.run(operation)).rejects.toMatchObject(EXPIRED)
      expect(await kind.start(operation)).toBe('exists')
      await work()
      expect(await parked()).toMatchObject([{ state: 'parked', reason: 'expired', kind: kind.name }])
      expect([codes(), await applied()]).toEqual([['expired-kept'], 0])
      await redrive()
      expect(await kind.start(operation)).toBe('exists')
      await work()
      expect([await parked(), await applied()]).toEqual([[], 1])
    },
  )

  test('R39: a job that a crash left between storing and parking does not run, and the next start parks it', async () => {
    const { once, operation, parked, applied } = scene()
    const { kind, work } = kindOf(once, operation, 'keep')
    const jobs = withOverrides(opened.store.jobs, { park: () => Promise.reject(new Error('crash')) })
    const crashing = createOnce({ store: { ...opened.store, jobs }, quiet: true })
    const same = crashing.define(kind.name, { whenExpired: 'keep', handler: (_op, _payload: number) => {} })
    await expect(same.start(operation)).rejects.toThrow('crash')
    await work()
    expect(
      (await once.admin.show({ scope: operation.scope, key: operation.key }))?.unfinished?.dueInMs,
    ).toBeGreaterThan(PARK_DELAY_MS / 2)
    expect(await kind.start(operation)).toBe('exists')
    expect([await parked(), await applied()]).toMatchObject([[{ reason: 'expired' }], 0])
  })

  test('R39: by default a job with an old key is stored and reported; `latest` repeats keys on purpose', async () => {
    const { once, operation, codes, applied } = scene()
    const { kind, work } = kindOf(once, operation)
    await kind.start({ ...operation, key: keyOfAge(40) }, { whenExists: 'latest' })
    expect(codes()).toEqual([])
    await kind.start(operation)
    await work()
    expect([codes(), await applied()]).toEqual([['expired-applied'], 2])
    const refusing = kindOf(once, operation, 'refuse').kind
    await expect(refusing.start({ ...operation, key: keyOfAge(40) })).rejects.toMatchObject(EXPIRED)
  })

  test.each(['atomic', 'run'] as const)(
    'R39: a runner in mode %s holds a job that was retried too late, and runs it after one redrive',
    async (mode) => {
      const { once, operation, redrive } = scene()
      let runs = 0
      const job = { data: 1, timestamp: Date.now() - 40 * DAY_MS, attemptsStarted: 2, moveToDelayed: async () => {} }
      const options = { scope: operation.scope, key: () => 'invoice-7', whenExpired: 'keep' } as const
      const run =
        mode === 'run' ? processor(once, { ...options, mode }, () => ++runs) : processor(once, options, () => ++runs)
      await expect(run(job, 'token')).rejects.toMatchObject({ name: 'DelayedError' })
      await redrive()
      expect([await run(job, 'token'), await run(job, 'token')]).toEqual([1, 1])
    },
  )
})

test('R39: a repeat after the purge of its record is not applied in silence', async () => {
  const store = memory()
  const codes: string[] = []
  const once = createOnce({ store, onEvent: ({ code }) => codes.push(code) })
  const operation = { scope: 'orders', key: keyOfAge(0), payload: null }
  await once.transaction(operation, () => null)
  store.database.advance(31 * DAY_MS)
  expect(await once.admin.purge()).toMatchObject({ records: 1 })
  await expect(once.transaction(operation, () => null, { whenExpired: 'refuse' })).rejects.toMatchObject(EXPIRED)
  await once.transaction(operation, () => null)
  expect(codes).toEqual(['expired-applied'])
})

test('R39: the time of a key comes from a UUIDv7, a ULID or madeAt, and from no other key', async () => {
  const once = createOnce({ store: memory() })
  const run = (key: string, madeAt?: Date) =>
    once.transaction({ scope: 'orders', key, madeAt, payload: null }, () => null, { whenExpired: 'refuse' })
  await expect(run('01ARZ3NDEKTSV4RRFFQ69G5FAV')).rejects.toMatchObject(EXPIRED)
  await expect(run('invoice-7', new Date(Date.now() - 31 * DAY_MS))).rejects.toMatchObject(EXPIRED)
  for (const key of [randomUUID(), '00000000000000000000001234', keyOfAge(-400)]) await run(key)
  // Random hexadecimal digits and a padded date have the length and the characters of a ULID.
  for (const key of ['01a3f09c4be27d5561c08e9f3b', '01202612250000000000000042']) await run(key)
  await run(keyOfAge(40), new Date())
  for (const wrong of [new Date(Number.NaN), 5, null]) await expect(run('a', wrong as Date)).rejects.toThrow('madeAt')
})

test('R39: the first delivery of a runner repeats nothing, however long its job has waited', async () => {
  const once = createOnce({ store: memory() })
  const job = { data: 1, timestamp: Date.now() - 40 * DAY_MS, attemptsStarted: 1, moveToDelayed: async () => {} }
  const options = { scope: 'invoice', key: () => 'invoice-7', whenExpired: 'refuse' } as const
  const late = processor(once, { ...options, timeOf: () => new Date(job.timestamp), onPoison: () => {} }, () => 'done')
  await expect(late(job, 'token')).rejects.toMatchObject({ name: 'UnrecoverableError', cause: EXPIRED })
  expect(await processor(once, options, () => 'done')(job, 'token')).toBe('done')
})
