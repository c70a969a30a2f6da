/** I15: a job that has crashed twice runs alone. The cases hold on every store. */
import { expect, onTestFinished, test, vi } from 'vitest'
import type { Store } from '../../../src/contracts/store/store.ts'
import { createOnce, type LiveKindOptions, type LiveOp } from '../../../src/index.ts'
import { eventually } from '../../support/eventually.ts'

type Options = Omit<LiveKindOptions<unknown, string, unknown>, 'handler' | 'key'>

/** The tests move the clock of the process, which must not end a lease. */
const LEASE_MS = 3_600_000

function scene(store: Store<unknown>) {
  const once = createOnce({ store, quiet: true })
  const running = new Set<string>()
  /** For each job, the others that ran at some moment of its attempt. */
  const met = new Map<string, Set<string>>()
  const ended: string[] = []
  const gates = new Map<string, () => void>()
  let isOver = false
  let skippedMs = 0
  const now = performance.now.bind(performance)
  const clock = vi.spyOn(performance, 'now').mockImplementation(() => now() + skippedMs)
  const claims = vi.spyOn(store.jobs, 'claimDue')
  onTestFinished(async () => {
    isOver = true
    for (const open of gates.values()) open()
    await once.close()
    clock.mockRestore()
  })
  /** A job whose key begins with `long` runs until the test ends it. */
  async function handler(op: LiveOp<unknown>, key: string): Promise<void> {
    met.set(key, new Set(running))
    for (const other of running) met.get(other)?.add(key)
    running.add(key)
    if (key.startsWith('long') && !isOver) await new Promise<void>((open) => gates.set(key, open))
    await op.memo('work', () => 1)
    running.delete(key)
    ended.push(key)
  }
  return {
    once,
    ended,
    met: (key: string) => [...(met.get(key) ?? ['it has not started'])],
    define: (name: string, options: Options = {}) =>
      once.define(name, { key: (key: string) => key, leaseMs: LEASE_MS, handler, ...options }),
    /** A process claims all due jobs of these kinds, and dies. */
    async crash(times: number, ...names: readonly string[]) {
      const kinds = names.map((kind) => ({ kind, version: 1, leaseMs: LEASE_MS, claimsMax: 1_000 }))
      for (let crashes = 0; crashes < times; crashes++) {
        expect((await store.jobs.claimDue(kinds, 100)).claimed).not.toEqual([])
        await (await store.wiper?.())?.endLeases()
      }
    },
    started: (key: string) => eventually(`${key} starts`, () => met.has(key)),
    hasEnded: (key: string) => eventually(`${key} ends`, () => ended.includes(key)),
    end: (key: string) => gates.get(key)?.(),
    pass(ms: number) {
      skippedMs += ms
    },
    /** Resolves after a claim has left a suspect. */
    spared() {
      claims.mockClear()
      return eventually('a job is spared', () => claims.mock.settledResults.some(({ value }) => value?.hasSpared))
    },
  }
}

export function crashIsolationCases(open: () => Store<unknown> | Promise<Store<unknown>>): void {
  test('jobs that have crashed twice run one by one, also those of other kinds and workers', async () => {
    const shop = scene(await open())
    const [mail, report] = [shop.define('mail'), shop.define('report')]
    for (const key of ['ann', 'bob', 'eve']) await mail.add(key)
    await report.add('large')
    await shop.crash(2, 'mail', 'report')
    await mail.add('new')
    const workers = [mail, report].map((kind) => shop.once.worker({ kinds: [kind] }))
    await Promise.all(workers.map((worker) => worker.start()))
    await Promise.all(workers.map((worker) => worker.drain()))
    expect(['ann', 'bob', 'eve', 'large', 'new'].flatMap(shop.met)).toEqual([])
  })

  test('jobs that have crashed once run side by side', async () => {
    const shop = scene(await open())
    const kind = shop.define('mail')
    for (const key of ['long 1', 'long 2']) await kind.add(key)
    await shop.crash(1, 'mail')
    await shop.once.work()
    await Promise.all([shop.started('long 1'), shop.started('long 2')])
    shop.end('long 1')
    await shop.hasEnded('long 1')
    expect(shop.met('long 1')).toEqual(['long 2'])
  })

  test('a long neighbour delays only the first of several suspects', async () => {
    const shop = scene(await open())
    const [mail, report] = [shop.define('mail'), shop.define('report')]
    for (const key of ['ann', 'bob', 'eve']) await mail.add(key)
    await shop.crash(2, 'mail')
    await report.add('long')
    await shop.once.worker({ kinds: [report] }).start()
    await shop.started('long')
    const spared = shop.spared()
    const worker = shop.once.worker({ kinds: [mail] })
    await worker.start()
    await spared
    expect(shop.ended).toEqual([])
    shop.pass(10_000)
    await worker.drain({ timeoutMs: 15_000 })
    expect(['ann', 'bob', 'eve'].map(shop.met)).toEqual([['long'], ['long'], ['long']])
  })

  test.for([
    [2, 30_000],
    [4, 120_000],
  ] as const)(
    'a long job with %i crashes holds up ordinary jobs briefly, and suspects for %i ms',
    async ([times, ms]) => {
      const shop = scene(await open())
      const [mail, report] = [shop.define('mail'), shop.define('report')]
      await report.add('long')
      await mail.add('suspect')
      await shop.crash(times, 'mail', 'report')
      await shop.once.worker({ kinds: [report] }).start()
      await shop.started('long')
      await shop.once.worker({ kinds: [mail] }).start()
      await mail.add('ordinary')
      shop.pass(ms / 3)
      await shop.hasEnded('ordinary')
      await shop.spared()
      expect(shop.met('long')).toEqual(['ordinary'])
      shop.pass((ms * 2) / 3)
      await shop.hasEnded('suspect')
    },
  )

  test('no suspect starts beside a job that one more crash would park', async () => {
    const shop = scene(await open())
    const [mail, report] = [shop.define('mail'), shop.define('report', { claimsMax: 3 })]
    await report.add('long')
    await mail.add('suspect')
    await shop.crash(2, 'mail', 'report')
    await shop.once.worker({ kinds: [report] }).start()
    await shop.started('long')
    await shop.once.worker({ kinds: [mail] }).start()
    shop.pass(600_000)
    await shop.spared()
    await shop.spared()
    shop.end('long')
    await shop.hasEnded('suspect')
    expect(shop.met('suspect')).toEqual([])
  })

  test('a suspect gets the next slot of its kind before the backlog, and other kinds go on meanwhile', async () => {
    const shop = scene(await open())
    const [mail, report] = [shop.define('mail'), shop.define('report', { concurrency: 1 })]
    await report.add('suspect')
    await shop.crash(2, 'report')
    for (const key of ['long 1', 'long 2']) await report.add(key)
    await shop.once.work()
    await eventually('a report starts', () => shop.met('long 1').length === 0 || shop.met('long 2').length === 0)
    await mail.add('ordinary')
    await shop.hasEnded('ordinary')
    for (const key of ['long 1', 'long 2']) shop.end(key)
    await shop.hasEnded('suspect')
    expect([shop.ended.length, shop.met('suspect')]).toEqual([3, []])
  })
}
