/** A wrapper written against the store contract of release 0.1.0: it calls the old methods and offers only those. */

import { randomUUID } from 'node:crypto'
import { describe, expect, test, vi } from 'vitest'
import { createOnce } from '../../../src/index.ts'
import { MESSAGE, OPERATION, STEP } from '../../../tools/conformance/store/transaction-kinds.ts'
import {
  inboxCases,
  jobCases,
  memory,
  operationCases,
  type Store,
  type StoreHarness,
} from '../../../tools/testing/index.ts'
import { memoryHarness } from '../../support/harnesses/memory.ts'
import { pinnedSkips, skipOf } from '../../tools/conformance/skips.ts'
import { KINDS } from './kinds.ts'

// The released words, written out so that a change of the contract's types fails to compile.
type OperationWord = 'stored' | 'lost' | 'fenced' | 'retry' | 'unresolved' | 'recorded' | 'busy' | 'otherPayload'
type MessageVerdict = 'new' | 'duplicate' | 'mismatch' | 'expired' | 'busy' | 'behind'
type InboxWord = 'committed' | 'fenced' | 'ended' | 'retry' | 'unresolved' | readonly MessageVerdict[]
type StepWord = 'stored' | 'exists' | 'fenced' | 'ended' | 'retry' | 'unresolved'

/** Every result of `finish` passes through `seen`. */
function oldStore<Tx>(store: Store<Tx>, seen: <W>(part: string, word: W) => W): Store<Tx> {
  const common = (old: {
    tx: Tx
    now(): Promise<Date>
    rollback(): Promise<'rolledBack' | 'lost'>
    abort(reason: Error): void
  }) => ({
    tx: old.tx,
    now: () => old.now(),
    rollback: () => old.rollback(),
    abort: (reason: Error) => old.abort(reason),
  })
  return {
    ...store,
    operations: replacing(store.operations, {
      async open(attempt, options) {
        const old = await store.operations.open(attempt, options)
        return {
          ...common(old),
          conflict: old.conflict,
          verdict: () => old.verdict(),
          decide: () => old.decide(),
          untouched: () => old.untouched(),
          finish: async (record, rows) => seen<OperationWord>('operation', await old.finish(record, rows)),
        }
      },
    }),
    inbox: replacing(store.inbox, {
      async open(runs, options) {
        const old = await store.inbox.open(runs, options)
        return {
          ...common(old),
          begin: () => old.begin(),
          verdicts: () => old.verdicts(),
          ifNewer: (...given) => old.ifNewer(...given),
          finish: async (rows) => seen<InboxWord>('inbox', await old.finish(rows)),
        }
      },
    }),
    jobs: replacing(store.jobs, {
      async openStep(lease, options) {
        const old = await store.jobs.openStep(lease, options)
        return {
          ...common(old),
          conflict: old.conflict,
          held: () => old.held(),
          finish: async (step, rows) => seen<StepWord>('step', await old.finish(step, rows)),
        }
      },
    }),
  }
}

function replacing<T extends object>(part: T, methods: NoInfer<Partial<T>>): T {
  return new Proxy(part, {
    get(target, name) {
      if (name === 'openGuarded' || name === 'ownOpen') return undefined
      const value: unknown = Reflect.get(methods, name) ?? Reflect.get(target, name)
      return typeof value === 'function' ? value.bind(target) : value
    },
  })
}

test('SC60: the wrapper passes the published suites, and gets the released words from our store', async () => {
  const words = new Set<string>()
  const harness: StoreHarness = {
    lacks: (need) => memoryHarness.lacks(need),
    async open() {
      const opened = await memoryHarness.open()
      const store = oldStore(opened.store, (part, word) => {
        words.add(`${part} ${String(word)}`)
        return word
      })
      return { ...opened, store }
    },
  }
  const pinned = pinnedSkips(['memory', 'legacy-wrapper'])
  for (const one of [...operationCases, ...inboxCases, ...jobCases]) {
    expect(await skipOf(one, harness), one.name).toBe(pinned.get(one.name))
  }
  expect([...words].sort().join(', ')).toBe(
    'inbox committed, inbox duplicate, inbox fenced, operation lost, operation recorded, operation stored, step exists, step fenced, step stored',
  )
})

describe.each(KINDS)('$name', ({ run, hasRecord }) => {
  test('commits on the wrapper, and a repeat is recognised if there is a record', async () => {
    const store = memory()
    const once = createOnce({ store: oldStore(store, (_part, word) => word), quiet: true })
    const key = randomUUID()
    for (const name of ['first', 'repeat']) {
      expect(await run(once, ({ tx }) => tx.put(name, 1), { key })).toMatch(/^(done|duplicate)$/)
    }
    expect([...store.database.data.keys()]).toEqual(hasRecord ? ['first'] : ['first', 'repeat'])
  })

  test('calls a method that was replaced on our own store after createOnce', async () => {
    const store = memory()
    const once = createOnce({ store, quiet: true })
    const spies = [vi.spyOn(store.operations, 'open'), vi.spyOn(store.inbox, 'open'), vi.spyOn(store.jobs, 'openStep')]
    expect(await run(once, ({ tx }) => tx.put('a', 1))).toBe('done')
    expect(spies.map((spy) => spy.mock.calls.length).filter((calls) => calls > 0)).toEqual([1])
  })
})

test.each([
  ['fenced', 'endedByWork', OPERATION],
  ['ended', 'endedByWork', MESSAGE],
  ['ended', 'endedByWork', STEP],
  ...[OPERATION, MESSAGE, STEP].flatMap(
    (kind) =>
      [
        ['retry', 'conflict', kind],
        ['unresolved', 'unresolved', kind],
      ] as const,
  ),
] as const)('the released word %s is the end %s (case %#)', async (word, end, kind) => {
  const subject = await kind.subject(oldStore(memory(), () => word as never))
  expect(await (await subject.open()).commit(subject.record, [])).toBe(end)
})
