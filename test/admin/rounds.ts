/** Rounds of the purge that runs by itself, without its timer, and the claims that hold on every store. */
import { randomUUID } from 'node:crypto'
import { expect, onTestFinished, test } from 'vitest'
import { purgeIfDue } from '../../src/admin/purge/automatic-purge.ts'
import type { Store } from '../../src/contracts/store/store.ts'
import { engineOf } from '../../src/domain/operation/engine.ts'
import { createOnce, type LiveOnce, type OnceOptions, type Warning } from '../../src/index.ts'
import type { StoreHarness } from '../../tools/conformance/store/harness.ts'
import { writeRow } from '../support/process-rows.ts'

export const MINUTE_MS = 60_000
export const HOUR_MS: number = 60 * MINUTE_MS

export interface Purger {
  readonly once: LiveOnce<unknown>
  readonly warnings: Warning[]
  /** The sum of `purge.removed` for each name. */
  readonly removed: Record<string, number>
  /** Does what the timer does, and returns the time until the next look. */
  readonly round: (historyMs?: number) => Promise<number>
  readonly stop: AbortController
  /** Stores records that expire after a minute. */
  readonly add: (count: number) => Promise<void>
}

export function purger(store: unknown, options: Omit<OnceOptions<unknown>, 'store'> = {}): Purger {
  const warnings: Warning[] = []
  const onEvent = (warning: Warning) => warning.code === 'purge-failed' && warnings.push(warning)
  const once = createOnce({ store: store as Store<unknown>, onEvent, ...options })
  const removed: Record<string, number> = {}
  once.subscribe(({ event, name, count = 0 }) => {
    if (event === 'purge.removed') removed[name] = (removed[name] ?? 0) + count
  })
  const stop = new AbortController()
  const state = { signal: stop.signal, failures: 0 }
  return {
    once,
    warnings,
    removed,
    stop,
    round: (historyMs) => purgeIfDue(engineOf('test', once), Object.assign(state, { historyMs })),
    async add(count) {
      for (let at = 0; at < count; at++) {
        await once.transaction({ scope: 'old', key: randomUUID(), payload: null }, () => 1, { retentionMs: MINUTE_MS })
      }
    },
  }
}

/** @param keepsExpired - The memory store drops its expired records at each look. */
export function onEveryStore<Tx>(harness: StoreHarness<Tx>, keepsExpired = true): void {
  async function open() {
    const opened = await harness.open()
    onTestFinished(() => opened.close())
    return opened
  }

  test('a round removes expired records, and no other process purges for five minutes', async () => {
    const opened = await open()
    const [first, second] = [purger(opened.store), purger(opened.store)]
    await first.add(3)
    await opened.advance(3 * MINUTE_MS)
    await first.round()
    expect(first.removed).toEqual({ records: 3 })
    await first.add(2)
    await opened.advance(2.5 * MINUTE_MS)
    expect(await second.round()).toBeLessThan(3 * MINUTE_MS)
    expect(second.removed).toEqual({})
    await opened.advance(3 * MINUTE_MS)
    await second.round()
    expect(second.removed).toEqual({ records: 2 })
    expect([...first.warnings, ...second.warnings]).toEqual([])
  })

  test('a copy is not purged until it is adopted, and one warning says so', async () => {
    const opened = await open()
    const { once, add, round, removed, warnings } = purger(opened.store)
    await add(1)
    await opened.store.outbox.acquire(0, randomUUID(), 1_000)
    await opened.advance(HOUR_MS)
    await opened.moveToAnotherCluster()
    await round()
    await round()
    expect(removed).toEqual({})
    expect(warnings.map(({ message }) => message)).toEqual([expect.stringContaining('effectively-once adopt')])
    await once.admin.adopt({ actor: 'ann', reason: 'moved' })
    await round()
    expect(removed).toEqual({ records: 1 })
  })

  test.for(keepsExpired ? ['an overdue purge'] : [])(
    '%s is a finding until it has run, and no standstill',
    async () => {
      const opened = await open()
      const { once, add } = purger(opened.store)
      await add(1)
      await opened.advance(HOUR_MS / 2)
      expect(await once.admin.standstills()).toEqual({ standstills: [], unread: [] })
      await opened.advance(HOUR_MS)
      expect(await once.admin.standstills()).toMatchObject({
        standstills: [],
        findings: [{ of: 'operations', state: 'purge-overdue', name: 'operations' }],
      })
      expect(await once.admin.standstills({ of: 'inbox' })).toEqual({ standstills: [], unread: [] })
      await once.admin.purge()
      expect(await once.admin.standstills()).toEqual({ standstills: [], unread: [] })
    },
  )

  test('dead letters are a finding, and so is a queue after its last consumer has gone', async () => {
    const opened = await open()
    const { once } = purger(opened.store)
    const queue = { name: 'orders', ready: 0, consumers: 1, deadLetters: 2 }
    await writeRow(opened.store, { parts: [{ part: 'consumer', name: 'billing', counts: {}, queue }] })
    const findings = async () => (await once.admin.standstills()).findings
    expect(await findings()).toMatchObject([{ state: 'dead-letters', name: 'orders', count: 2, process: 'web-1 7' }])
    await opened.advance(4 * MINUTE_MS)
    expect(await findings()).toMatchObject([{ state: 'queue-unread', name: 'orders' }])
    await opened.advance(6 * HOUR_MS)
    expect(await findings()).toBeUndefined()
  })
}
