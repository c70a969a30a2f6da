/** A user's store that lacks something optional skips the cases about it, and fails none. */
import { expect, onTestFinished, test, vi } from 'vitest'
import type { Store } from '../../../src/contracts/store/store.ts'
import type { StoreCase } from '../../../tools/conformance/store/suite.ts'
import {
  eraseCases,
  inboxCases,
  inboxWaitingCases,
  jobCases,
  memory,
  outboxCases,
  partialHarness,
  progressCases,
  type StoreHarness,
  skipReason,
} from '../../../tools/testing/index.ts'
import { memoryHarness } from '../../support/harnesses/memory.ts'
import { pinnedSkips, skipOf } from './skips.ts'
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

const ignoringDueOptions: Change = ({ jobs }) => {
  const claimDue = jobs.claimDue.bind(jobs)
  jobs.claimDue = (kinds, limit) => claimDue(kinds, limit)
}

function ignoringInboxOption(option: 'ahead' | 'checks'): Change {
  return ({ inbox }) => {
    const claimDue = inbox.claimDue.bind(inbox)
    inbox.claimDue = (options) => claimDue({ ...options, [option]: undefined })
  }
}

/** A harness as the first release knew it, without `storeLacks`. */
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
  ['repairs', jobCases],
  ['inbox.readResult', inboxCases],
  ['inbox.firstContent', inboxCases],
  ['inbox.purgedUntilMs', inboxWaitingCases],
  ['outbox.writers', outboxCases],
  ['progress.schedules', progressCases],
  ['eraser', eraseCases],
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

test.each([
  ['sparesLast', ignoringDueOptions, jobCases, /\bspares\b/],
  ['ahead', ignoringInboxOption('ahead'), inboxWaitingCases, /made ahead|batch of claimed rows|a batch is fenced/],
  ['checks', ignoringInboxOption('checks'), inboxWaitingCases, /is not checked/],
])('a store that ignores %s skips the cases about it', async (_option, change, cases, about) => {
  const expected = cases.map(({ name }) => name).filter((name) => about.test(name))
  expect(expected).not.toEqual([])
  expect(await newSkips(cases, harnessWith(change))).toEqual(expected)
})

test('a harness without a clock skips every case that moves it', async () => {
  const harness: StoreHarness = {
    lacks: (need) => `it cannot show ${need}`,
    open: async () => ({ ...(await memoryHarness.open()), advance: () => Promise.reject(new Error('no clock')) }),
  }
  expect(await newSkips(storeCases, harness)).not.toEqual([])
})

test('a store that does not spare passes no case about that, and a released loop prints each skip', async () => {
  const warn = vi.spyOn(console, 'warn').mockImplementation(() => {})
  onTestFinished(() => warn.mockRestore())
  const harness = harnessWith(ignoringDueOptions)
  const cases = jobCases.filter(({ name }) => /\bspares\b/.test(name))
  expect(cases).not.toEqual([])
  for (const one of cases) {
    const reason = await skipOf(one, harness)
    expect(reason, one.name).toMatch(/"sparesLast"/)
    await expect(one.run(harness)).resolves.toBe(reason)
    expect(warn).toHaveBeenLastCalledWith(`effectively-once: skipped "${one.name}": ${reason}`)
  }
})
