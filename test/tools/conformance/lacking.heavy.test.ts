/** A user's store that lacks something optional skips the cases about it, and fails none. */
import { expect, onTestFinished, test, vi } from 'vitest'
import type { Store } from '../../../src/contracts/store/store.ts'
import type { StoreCase } from '../../../tools/conformance/store/suite.ts'
import {
  inboxWaitingCases,
  memory,
  outboxCases,
  partialHarness,
  type StoreHarness,
  skipReason,
} from '../../../tools/testing/index.ts'
import { memoryHarness } from '../../support/harnesses/memory.ts'
import { pinnedSkips } from './skips.ts'
import { storeCases } from './store-cases.ts'

type Change = (store: Store<unknown>) => void

const ofMemory = pinnedSkips(['memory'])

/** Removes a member, such as `outbox.writers`. */
function without(path: string): Change {
  const [first = '', second] = path.split('.')
  return (store) =>
    Object.defineProperty(second === undefined ? store : Reflect.get(store, first), second ?? first, {
      value: undefined,
    })
}

const ignoringChecks: Change = ({ inbox }) => {
  const claimDue = inbox.claimDue.bind(inbox)
  inbox.claimDue = (options) => claimDue({ ...options, checks: undefined })
}

/** A harness without `storeLacks`. */
function harnessWith(change: Change): StoreHarness {
  return {
    lacks: (need) => memoryHarness.lacks(need),
    async open() {
      const opened = await memoryHarness.open()
      // The helpers of the harness still need the parts of the original.
      const store = { ...opened.store }
      change(store)
      return { ...opened, store }
    },
  }
}

/** Runs the cases that pass on memory, and returns the names of those that are now skipped. */
async function newSkips(cases: readonly StoreCase[], harness: StoreHarness): Promise<string[]> {
  const [skipped, failed]: [string[], string[]] = [[], []]
  for (const one of cases.filter(({ name }) => !ofMemory.has(name))) {
    await one.run(harness, () => skipped.push(one.name)).catch((error) => failed.push(`${one.name}: ${String(error)}`))
  }
  expect(failed).toEqual([])
  return skipped
}

test.each([
  ['outbox.writers', outboxCases],
  ['outbox', storeCases],
  ['inbox', storeCases],
  ['jobs', storeCases],
  ['progress', storeCases],
])('a store without %s skips exactly the cases that `skipReason` announces', async (path, cases) => {
  const sample = memory()
  without(path)(sample)
  const plain = harnessWith(without(path))
  const partial = partialHarness({ sample, open: () => plain.open() })
  const announced = cases.filter((one) => !ofMemory.has(one.name) && skipReason(one, partial) !== undefined)
  expect(announced).not.toEqual([])
  expect(await newSkips(cases, plain)).toEqual(announced.map(({ name }) => name))
})

test('a harness without a clock skips every case that moves it', async () => {
  const harness: StoreHarness = {
    lacks: (need) => `it cannot show ${need}`,
    open: async () => ({ ...(await memoryHarness.open()), advance: () => Promise.reject(new Error('no clock')) }),
  }
  expect(await newSkips(storeCases, harness)).not.toEqual([])
})

test('a store that ignores an option skips the case about it, which a loop without a callback prints', async () => {
  const warn = vi.spyOn(console, 'warn').mockImplementation(() => {})
  onTestFinished(() => warn.mockRestore())
  const harness = harnessWith(ignoringChecks)
  const [name, ...others] = await newSkips(inboxWaitingCases, harness)
  expect([name, others]).toEqual([expect.stringContaining('is not checked'), []])
  const reason = 'the store ignores the option "checks"'
  await expect(inboxWaitingCases.find((one) => one.name === name)?.run(harness)).resolves.toBe(reason)
  expect(warn).toHaveBeenLastCalledWith(`effectively-once: skipped "${name}": ${reason}`)
})
