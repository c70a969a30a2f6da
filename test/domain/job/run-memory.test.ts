import { expect, test } from 'vitest'
import { createOnce, found, rejected, stillUnknown } from '../../../src/index.ts'
import { memory } from '../../../tools/memory/store/index.ts'
import { fakeProvider } from '../../../tools/testing/index.ts'

async function world(options: Parameters<typeof fakeProvider>[0] = {}) {
  const store = memory()
  const once = createOnce({ store })
  const provider = await fakeProvider(options)
  return { store, once, provider, [Symbol.asyncDispose]: () => provider.stop() }
}

async function charge(url: string, request: object, key: string, signal: AbortSignal) {
  const response = await fetch(`${url}/effects`, {
    method: 'POST',
    headers: { 'content-type': 'application/json', 'idempotency-key': key },
    body: JSON.stringify(request),
    signal,
  })
  const body: unknown = await response.json().catch(() => undefined)
  if (!response.ok) throw Object.assign(new Error('refused'), { status: response.status, headers: response.headers })
  return body as { id: string }
}

test('R16, I10: a keyed effect whose answer was lost is charged once', async () => {
  await using w = await world()
  w.provider.fault({ kind: 'answerLost', reference: 'o1' })
  let runs = 0
  const run = () =>
    w.once.run({ scope: 'invoice', key: 'o1', payload: { a: 1 } }, async (op) => {
      runs++
      const c = await op.effect('charge', {
        request: { reference: 'o1', amount: 100, currency: 'eur' },
        call: (request, { idempotencyKey, signal }) => charge(w.provider.url, request, idempotencyKey, signal),
        delivery: 'keyed',
        provider: 'stripeV1',
      })
      const n = await op.transaction('book', async ({ tx }) => {
        tx.put('booked', c.id)
        return 7
      })
      return { id: c.id, n }
    })
  const first = await run()
  expect(first.state).toBe('succeeded')
  expect(w.provider.count('o1')).toBe(1)
  const second = await run()
  expect(second.replayed).toBe(true)
  expect(second.value).toEqual(first.value)
  expect(runs).toBe(1)
})

test('I11: an effect without an answer is unknown until reconcile finds it', async () => {
  await using w = await world({ keys: 'none' })
  w.provider.fault({ kind: 'answerLost', reference: 'o2' })
  let ask = 0
  const run = () =>
    w.once.run({ scope: 'invoice', key: 'o2', payload: null }, async (op) => {
      const c = await op.effect('charge', {
        request: { reference: 'o2', amount: 100, currency: 'eur' },
        call: (request, { idempotencyKey, signal }) => charge(w.provider.url, request, idempotencyKey, signal),
        delivery: 'reconciled',
        settleAfterMs: 0,
        reconcile: async () => {
          ask++
          if (ask < 3) return stillUnknown()
          return found({ id: 'x' })
        },
      })
      return c
    })
  await expect(run()).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN' })
  expect((await w.once.admin.unfinished()).length).toBe(1)
  await expect(run()).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN' })
  expect((await run()).value).toEqual({ id: 'x' })
  expect(w.provider.count('o2')).toBe(1)
  const events = (await w.once.admin.history({ scope: 'invoice', key: 'o2' })).map(({ event }) => event)
  expect(events).toEqual(['unknown', 'takenOver', 'unknown', 'takenOver'])
})

test('SC49: a worker does each started job once, and another payload is a mismatch', async () => {
  await using w = await world()
  const kind = w.once.define('invoice.create', {
    version: 1,
    handler: async (op, payload: { n: number }) => {
      const v = await op.memo('x', () => payload.n * 2)
      if (payload.n === 13) return rejected({ code: 'BAD' })
      return { v, key: op.key }
    },
  })
  const events: unknown[] = []
  const worker = w.once.worker({ kinds: [kind], onEvent: (e) => events.push(e) })
  await worker.start()
  for (let n = 0; n < 20; n++) await kind.start({ scope: 's', key: `k${n}`, payload: { n } })
  await worker.drain()
  await worker.stop()
  const out = await kind.run({ scope: 's', key: 'k3', payload: { n: 3 } })
  expect(out).toEqual({ state: 'succeeded', value: { v: 6, key: 'k3' }, replayed: true })
  expect((await kind.run({ scope: 's', key: 'k13', payload: { n: 13 } })).state).toBe('rejected')
  await expect(kind.run({ scope: 's', key: 'k3', payload: { n: 4 } })).rejects.toMatchObject({
    code: 'IDEMPOTENCY_KEY_REUSED',
  })
  expect(events.length).toBe(20)
})

test('I10: changes that an attempt makes to its request are not sent by the next attempt', async () => {
  await using w = await world()
  const sent: number[] = []
  const outcome = await w.once.run({ scope: 'invoice', key: 'frozen', payload: null }, (op) =>
    op.effect('charge', {
      request: { lines: [100] },
      call: (request: { lines: number[] }, { idempotencyKey }) => {
        sent.push(request.lines.length)
        request.lines.push(1)
        if (sent.length === 1) throw Object.assign(new Error('busy'), { status: 503 })
        return { id: 'c1', idempotencyKey }
      },
      delivery: 'keyed',
      provider: 'stripeV1',
    }),
  )
  expect(outcome).toMatchObject({ state: 'succeeded', value: { id: 'c1' } })
  expect(sent).toEqual([1, 1])
})

test('SC52: running a job that is replaced at that moment is refused, and the newer content runs', async () => {
  for (const moment of ['lookup', 'find'] as const) {
    await using w = await world()
    const { operations, jobs } = w.store
    const done: number[] = []
    const reminder = w.once.define('reminder', { handler: (_op, { n }: { n: number }) => done.push(n) })
    const operation = { scope: 'reminder', key: 'cart-1' }
    await reminder.start({ ...operation, payload: { n: 1 } }, { delayMs: 60_000 })
    let replaced = false
    const thenReplace = async <T>(read: Promise<T>): Promise<T> => {
      const seen = await read
      if (!replaced) {
        replaced = true
        await reminder.start({ ...operation, payload: { n: 2 } }, { whenExists: 'replace' })
      }
      return seen
    }
    const [lookup, find] = [operations.lookup.bind(operations), jobs.find.bind(jobs)]
    if (moment === 'lookup') operations.lookup = (id) => thenReplace(lookup(id))
    else jobs.find = (id) => thenReplace(find(id))
    await expect(reminder.run({ ...operation, payload: { n: 1 } })).rejects.toMatchObject({
      code: 'IDEMPOTENCY_KEY_REUSED',
    })
    await reminder.run({ ...operation, payload: { n: 2 } })
    expect(done).toEqual([2])
  }
})

test('SC50: a caller that waits for a job gets the outcome of its second attempt, not the pause between them', async () => {
  await using w = await world()
  let runs = 0
  const kind = w.once.define('sometimes', {
    handler: () => {
      runs += 1
      if (runs === 1) throw new Error('not now')
      return runs
    },
  })
  const job = { scope: 'sometimes', key: 'k', payload: null }
  await expect(kind.run(job)).rejects.toThrow('not now')
  await expect(kind.run(job)).rejects.toMatchObject({ code: 'OPERATION_IN_PROGRESS' })
  expect(await kind.run(job, { whenInProgress: 'wait', waitMs: 20_000 })).toMatchObject({ value: 2 })
})

test('B107: a job with the scope and key of the operation that starts it is refused for good, with the way out', async () => {
  const once = createOnce({ store: memory() })
  const receipt = once.define('receipt', { handler: () => 'sent' })
  const order = { scope: 'acme', key: 'order-1' }
  const start = (key: string) =>
    once.transaction({ ...order, payload: null }, async ({ tx }) => {
      await receipt.startIn(tx, { scope: 'acme', key, payload: null })
      return 'ordered'
    })
  await expect(start('order-1')).rejects.toMatchObject({
    code: 'NESTED_OPERATION',
    retryable: false,
    message: expect.stringContaining('":receipt"'),
  })
  expect(await start('order-1:receipt')).toMatchObject({ value: 'ordered' })
})
