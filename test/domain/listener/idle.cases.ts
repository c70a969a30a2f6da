/** Idle listeners share their polls. */
import { expect, onTestFinished, test, vi } from 'vitest'
import { waitingRows } from '../../../src/domain/listener/outbox-to-inbox-rows.ts'
import { createOnce } from '../../../src/index.ts'
import type { StoreHarness } from '../../../tools/conformance/store/harness.ts'
import { eventually } from '../../support/eventually.ts'

const NAMES = ['a', 'b', 'c', 'd', 'e', 'f']

async function idleOn(harness: StoreHarness) {
  const opened = await harness.open()
  const { store } = opened
  const once = createOnce({ store, quiet: true })
  onTestFinished(() => once.close().then(() => opened.close()))
  const inbox = store.inbox as Required<typeof store.inbox>
  const messages = { shared: vi.spyOn(inbox, 'dueConsumers'), own: vi.spyOn(inbox, 'claimDue') }
  const kinds = vi.spyOn(store.jobs as Required<typeof store.jobs>, 'nextDueInMs')
  const ran: string[] = []
  const listenerOf = (name: string) => {
    const job = once.define(name, { handler: () => void ran.push(name) })
    return [name, { topics: [name], pollMs: 50, job }] as const
  }
  await once.listen(Object.fromEntries(NAMES.map(listenerOf)))
  return { opened, store, ran, messages, kinds }
}

type Calls = { readonly mock: { readonly calls: readonly unknown[] } }

/** Resolves after three shared looks in a row, between which no loop has looked by itself. */
async function onlyShared({ shared, own }: { shared: Calls; own: Calls }): Promise<void> {
  let since = { shared: 0, own: -1 }
  const holds = () => {
    const now = { shared: shared.mock.calls.length, own: own.mock.calls.length }
    if (now.own !== since.own) since = now
    return now.shared - since.shared >= 3
  }
  await eventually('only shared looks', holds)
}

export function idleTests(harness: StoreHarness): void {
  test.each(['is answered', 'fails'])('idle listeners ask one question, and get their events if it %s', async (how) => {
    const { store, ran, messages } = await idleOn(harness)
    await onlyShared(messages)
    await eventually('one look is for all', () => messages.shared.mock.lastCall?.[0].length === NAMES.length)
    if (how === 'fails') messages.shared.mockRejectedValue(new Error('down'))
    const message = { id: '1', payload: Buffer.from('1'), headers: {}, contentType: 'application/json' }
    const rows = ['b', 'e'].flatMap((topic) =>
      waitingRows({ ...message, topic, orderingKey: null, createdAtMs: Date.now() }, [{ name: topic, topics: [] }]),
    )
    // As the relay of another process does, which wakes no listener here.
    await store.inbox.wait(rows)
    await eventually('both have run', () => ran.toSorted().join() === 'b,e')
  })

  test('the workers of idle listeners ask one question, and find a job for which no notification comes', async () => {
    const { opened, store, ran, kinds } = await idleOn(harness)
    const other = createOnce({ store, quiet: true }).define('c', { handler() {} })
    await other.start({ scope: 'shop', key: 'later', payload: null }, { delayMs: 3_600_000 })
    kinds.mockClear()
    const isAsked = (name: string) => kinds.mock.lastCall?.[0].some(({ kind }) => kind === name)
    await eventually('one look is for all', () => NAMES.every(isAsked))
    await opened.advance(3_600_000)
    await eventually('the job has run', () => ran.length > 0)
    expect(ran).toEqual(['c'])
  })
}
