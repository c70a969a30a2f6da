/** Where a message is and was, on each store. */
import { randomUUID } from 'node:crypto'
import { describe, expect, test } from 'vitest'
import { messageEntries } from '../../../src/admin/timeline/message-entries.ts'
import type { Store } from '../../../src/contracts/store/store.ts'
import { markId } from '../../../src/domain/inbox/message/identity.ts'
import { engineOf } from '../../../src/domain/operation/engine.ts'
import {
  deliveryOf,
  LEASE_MS,
  markOf,
  quarantineOf,
  waitingOf,
  withInbox,
} from '../../../tools/conformance/store/inbox-setup.ts'
import { invalid, present, refusal, rowOf, withOutbox } from '../../../tools/conformance/store/outbox-setup.ts'
import { memory } from '../../../tools/memory/store/index.ts'
import { sharedMongo } from '../../support/mongodb.ts'
import { ANN } from '../orders.ts'
import { onceOn, searchedStores } from './stores.ts'

const entriesOf = (store: Store<unknown>, ...ids: string[]) => messageEntries(engineOf('test', onceOn(store)), ids)
const mark = (consumer: string, messageId: string, source = '') =>
  markOf('a', { id: markId(consumer, source, messageId), consumer, source, messageId })

async function eventsOf(store: Store<unknown>, id: string): Promise<string> {
  const { entries, next } = await entriesOf(store, id)
  return [...entries.map(({ event }) => event), ...next.map(({ event }) => `next:${event}`)].join(' ')
}

describe.each(searchedStores(sharedMongo))('on %s', (_, harness) => {
  test('an event is found in each place of the outbox, and after its discard in the audit log', () =>
    withOutbox(harness, async ({ opened: { store }, outbox, commit, own }) => {
      const rows = await commit([rowOf(), rowOf(), rowOf(), rowOf()])
      const [sent, parked, bad] = [present(rows[0]), present(rows[1]), present(rows[2])]
      const lease = await own()
      await outbox.settle(lease, LEASE_MS, [sent.seq], { history: true, progress: true })
      await outbox.park(lease, LEASE_MS, [refusal(parked.seq, 60_000)])
      await outbox.quarantine(lease, LEASE_MS, [invalid(bad.seq)])
      const told = []
      for (const { id } of rows) told.push(await eventsOf(store, id))
      expect(told).toEqual([
        'added published',
        'added next:parked',
        'added quarantined next:needsPerson',
        'added next:pending',
      ])
      const { entries, next } = await entriesOf(store, parked.id.toUpperCase())
      expect(next[0]?.text).toContain('it was refused (attempts: 1, last error: nacked)')
      expect(next[0]?.atMs).toBeGreaterThanOrEqual(present(entries[0]?.atMs) + 60_000)
      await onceOn(store).admin.discardMessages({ outbox: [bad.id] }, ANN)
      expect((await entriesOf(store, bad.id)).entries).toMatchObject([
        { part: 'act', text: `ann discarded the event of the topic ${bad.topic}. Reason: ticket 4711` },
      ])
      const { admin } = onceOn(store)
      const named = await Promise.all(rows.map(({ id }) => admin.timeline({ messageId: id.toUpperCase() })))
      expect(named.map(({ message }) => message?.state)).toEqual(['published', 'parked', 'removed', 'pending'])
      expect([named[1]?.message]).toEqual((await admin.find(parked.id)).hits)
    }))

  test('only a message that follows another one is said to wait for its ordering key', () =>
    withInbox(harness, async ({ opened: { store }, inbox }) => {
      const untried = { reason: 'behind', attempts: 0, error: undefined } as const
      const delivery = deliveryOf({ orderingKey: 'order-1' })
      await inbox.wait([
        waitingOf(mark('mail', 'first'), { ...untried, delivery }),
        waitingOf(mark('mail', 'second'), { ...untried, delivery }),
        waitingOf(mark('mail', 'alone'), { ...untried, delivery: deliveryOf({ orderingKey: undefined }) }),
      ])
      const texts = []
      for (const id of ['first', 'second', 'alone']) texts.push((await entriesOf(store, id)).next[0]?.text)
      expect(texts.map((text) => text?.includes('ordering key'))).toEqual([false, true, false])
    }))

  test('one id is found at each consumer and with each source, with the acts on it and their undo', () =>
    withInbox(harness, async ({ opened: { store }, inbox, apply }) => {
      const id = 'evt_1'
      await apply([{ mark: mark('billing', id, '/shop') }])
      await apply([{ mark: mark('billing', 'evt_2') }])
      await inbox.wait([waitingOf(mark('listener:mail', id), { dueInMs: 60_000 })])
      await inbox.quarantine([quarantineOf(mark('stock', id))])
      const { admin } = onceOn(store)
      const entryId = present((await admin.quarantined()).inbox[0]).id
      await admin.discardMessages({ inbox: [entryId] }, ANN)
      await admin.undo({ discard: { inbox: entryId } }, ANN)
      const { entries, next } = await entriesOf(store, id, randomUUID())
      expect(entries.map(({ event, name }) => `${name} ${event}`).sort()).toEqual([
        'billing applied',
        'listener:mail received',
        'stock inbox.discard',
        'stock inbox.discard.undo',
        'stock quarantined',
        'stock received',
      ])
      expect(next).toMatchObject([
        {
          event: 'waiting',
          text: expect.stringContaining('listener mail: the handler failed'),
          atMs: expect.any(Number),
        },
        { event: 'needsPerson', commands: [expect.stringContaining(`redrive ${entryId} --inbox`), expect.any(String)] },
      ])
    }))
})

test('a store without a finder says so', async () => {
  expect((await entriesOf(memory(), 'evt_1')).unrecorded).toEqual(['The store "memory" cannot search for messages.'])
})
