/** A kind with `handleBatch` commits each job's writes once, with its outcome. The cases hold on every store, with or without batches. */
import { expect, test } from 'vitest'
import { z } from 'zod'
import {
  type BatchedJob,
  type BatchKindOptions,
  type KeyedKind,
  rejected,
  type ShownOperation,
} from '../../../../src/index.ts'
import { workAll } from '../../payment/refund-shop.ts'
import { ACT, CANCELLED, DOWN, Gate, type Shop } from '../cancel/cancel.cases.ts'

type Job = BatchedJob<number>
type More = Partial<BatchKindOptions<unknown, number, unknown>>

export const upTo = (length: number): number[] => Array.from({ length }, (_, n) => n)

interface BatchShop {
  readonly kind: KeyedKind<unknown, number, unknown>
  /** Of each call of `handleBatch`. */
  readonly sizes: readonly number[]
  readonly start: (count: number) => Promise<unknown>
  readonly written: () => number[]
  readonly show: (n: number) => Promise<ShownOperation | undefined>
}

/** The write of a job is the start of another one, which commits with the transaction on every store. */
export function batchShop(
  shop: Shop,
  handle: (jobs: readonly Job[]) => unknown = () => {},
  more: More = {},
): BatchShop {
  const { once, name } = shop
  const written = once.define(`written-${name.key}`, { handler: (_op, n: number) => void shop.apply(String(n)) })
  const sizes: number[] = []
  let writes = 0
  const kind = once.define(`batch-${name.key}`, {
    key: (n: number) => n,
    failuresMax: 1,
    async handleBatch({ jobs }) {
      sizes.push(jobs.length)
      for (const { payload } of jobs) await written.start({ scope: name.key, key: `write-${writes++}`, payload })
      return (await handle(jobs)) as unknown[]
    },
    ...(more as object),
  })
  return {
    kind,
    sizes,
    start: (count: number) => kind.startMany(upTo(count).map((n) => kind.job(n))),
    written: () => shop.done.map(Number).sort((one, other) => one - other),
    show: (n: number) => once.admin.show(kind.job(n)),
  }
}

export function batchCases(open: () => Shop, hasBatches: boolean, isOneSession = false): void {
  test('each job gets its own result, and a batch has up to batchMax jobs', async () => {
    const shop = open()
    const { kind, start, sizes, written } = batchShop(shop, (jobs) => jobs.map(({ payload }) => payload * 2), {
      batchMax: 8,
    })
    await start(20)
    await workAll(shop)
    expect(sizes.toSorted((one, other) => one - other)).toEqual(hasBatches ? [4, 8, 8] : Array(20).fill(1))
    expect(written()).toEqual(upTo(20))
    expect(await kind.outcomes(upTo(20))).toEqual(upTo(20).map((n) => ({ state: 'succeeded', value: n * 2 })))
    expect([await kind.run(kind.job(7)), shop.warnings]).toMatchObject([{ value: 14, replayed: true }, []])
  })

  test.for<[string, (job: Job) => unknown]>([
    ['throws', () => Promise.reject(DOWN)],
    ['returns rejected()', () => rejected('NO')],
    ['returns a Date', () => new Date()],
    ['returns too much', () => 'x'.repeat(8 * 2 ** 20)],
  ])('a job whose handler %s fails alone, and counts one failure', async ([, bad]) => {
    const shop = open()
    const each = (job: Job) => (job.payload === 5 ? bad(job) : null)
    const { start, written, show } = batchShop(shop, (jobs) => Promise.all(jobs.map(each)))
    await start(12)
    await workAll(shop)
    expect(written()).toEqual(upTo(12).filter((n) => n !== 5))
    expect(await show(5)).toMatchObject({ state: 'parked', unfinished: { failures: 1 } })
    expect(shop.warnings.map(({ code }) => code)).not.toContain('batch-split')
  })

  test('a job that hangs is cut off after handlerTimeoutMs, and the others succeed', async () => {
    const shop = open()
    const hangs = (jobs: readonly Job[]) =>
      jobs.some(({ payload }) => payload === 1) ? new Promise(() => {}) : undefined
    const { kind, start, show } = batchShop(shop, hangs, { handlerTimeoutMs: 1_500 })
    await start(3)
    await workAll(shop)
    expect([await kind.outcomes([0, 2]), await show(1)]).toMatchObject([[{}, {}], { state: 'parked' }])
  })

  test('the handler gets the output of the schema, unchanged by a batch that was rolled back', async () => {
    const shop = open()
    const seen: unknown[] = []
    const kind = shop.once.define(`checked-${shop.name.key}`, {
      schema: z.object({ id: z.number(), tags: z.array(z.string()).default([]) }),
      key: ({ id }) => id,
      handleBatch({ jobs }) {
        for (const { payload } of jobs) payload.tags.push('seen')
        if (jobs.length > 2) throw DOWN
        seen.push(...jobs.map(({ payload }) => payload.tags))
      },
    })
    for (const id of upTo(4)) await kind.add({ id })
    await workAll(shop)
    expect(seen).toEqual(Array(4).fill(['seen']))
    expect(shop.warnings.map(({ code }) => code)).toEqual(hasBatches ? ['batch-split'] : [])
  })

  test('a job that is cancelled during its batch writes nothing, and the others write once', async () => {
    const [shop, gate] = [open(), new Gate()]
    const waits = (jobs: readonly Job[]) => (jobs.some(({ payload }) => payload === 0) ? gate.pass() : undefined)
    const { kind, start, written } = batchShop(shop, waits)
    await start(6)
    const working = workAll(shop)
    await gate.reached
    // On a single connection the cancel waits for the batch, and comes too late.
    const cancelling = kind.cancel(0)
    if (!isOneSession) expect(await cancelling).toMatch(/^cancell/)
    gate.open()
    await Promise.all([working, cancelling])
    await workAll(shop)
    const [outcome] = (await kind.outcomes([0])) ?? []
    expect(written()).toEqual(upTo(6).slice(outcome?.state === 'succeeded' ? 0 : 1))
    if (!isOneSession || (await cancelling) === 'cancelled') expect(outcome).toEqual(CANCELLED)
  })

  test('a cancel after the writes of a single job have committed does not hide them', async () => {
    const shop = open()
    const { kind, written } = batchShop(shop)
    const crashing = shop.once.define(kind.name, {
      failuresMax: 1,
      handler: (op) => op.transaction('batch', () => 'committed').then(() => Promise.reject(DOWN)),
    })
    await expect(crashing.run(kind.job(0))).rejects.toBe(DOWN)
    expect(await kind.cancel(0)).toBe('cancelling')
    await shop.work(kind as never)
    expect([await kind.outcomes([0]), written()]).toEqual([[{ state: 'succeeded', value: 'committed' }], []])
  })

  test('the runs of a key with latest, and the jobs of a limited kind, come one at a time', async () => {
    const [shop, other] = [open(), open()]
    const [runs, limited] = [batchShop(shop), batchShop(other, undefined, { limit: { concurrency: 9 } })]
    for (const n of upTo(3)) await runs.kind.add(n, { whenExists: 'latest' })
    await limited.start(3)
    for (const one of [shop, other]) await workAll(one)
    expect([runs.sizes, limited.sizes]).toEqual([
      [1, 1, 1],
      [1, 1, 1],
    ])
  })

  test('each job is reported to the worker and to subscribers, and is erased like any other', async () => {
    const shop = open()
    const { kind, start } = batchShop(shop, (jobs) => jobs.map(() => 'card'))
    const [completed, succeeded] = [new Set<string>(), new Set<unknown>()]
    shop.once.subscribe(({ event, id }) => event === 'job.succeeded' && succeeded.add(id))
    await start(5)
    const worker = shop.once.worker({
      kinds: [kind],
      onEvent: (one) => one.event === 'completed' && completed.add(one.id),
    })
    await worker.start()
    await worker.drain()
    await worker.stop()
    expect([completed.size, succeeded]).toEqual([5, completed])
    await shop.once.admin.erase({ scope: kind.name }, ACT)
    expect(await kind.outcomes([0])).toEqual([{ state: 'succeeded', isUnavailable: true }])
  })
}
