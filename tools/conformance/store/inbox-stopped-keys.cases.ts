/**
 * Stopped keys: the cases for quarantined messages that hold back the later ones of their ordering keys.
 *
 * @module
 */

import assert from 'node:assert/strict'
import type { InboxMark, InboxQuarantineEntry } from '../../../src/contracts/store/inbox/inbox-store.ts'
import {
  ACT,
  CONSUMER,
  deliveryOf,
  type InboxBench,
  markOf,
  otherContent,
  quarantineOf,
  single,
  waitingOf,
  withInbox,
} from './inbox-setup.ts'
import type { StoreCase } from './suite.ts'

const KEY = 'order-1'
const delivery = deliveryOf({ orderingKey: KEY })
const EXHAUSTED = { reason: 'exhausted', stopsKey: true } as const

interface Stopped {
  readonly first: InboxMark
  readonly later: readonly InboxMark[]
  readonly entry: InboxQuarantineEntry
}

type Way = 'from the broker' | 'after a claim'

const WAYS: Readonly<Record<Way, (bench: InboxBench, first: InboxMark, later: InboxMark) => Promise<unknown>>> = {
  async 'from the broker'({ inbox }, first, later) {
    await inbox.quarantine([quarantineOf(first, { delivery, stopsKey: true })])
    await inbox.wait([waitingOf(later, { delivery, reason: 'behind' })])
  },
  async 'after a claim'({ inbox, claimDue }, first, later) {
    await inbox.wait([waitingOf(first, { delivery }), waitingOf(later, { delivery, reason: 'behind' })])
    const { claim } = single(await claimDue({ headsOnly: true }))
    assert.equal(await inbox.quarantineClaimed(claim, EXHAUSTED), 'quarantined')
    assert.equal(await inbox.quarantineClaimed(claim, EXHAUSTED), 'fenced')
  },
}

async function stop(bench: InboxBench, way: Way = 'after a claim'): Promise<Stopped> {
  const [first, second, third] = [markOf(), markOf(), markOf()]
  await WAYS[way](bench, first, second)
  await bench.inbox.wait([waitingOf(third, { delivery, reason: 'behind' })])
  await bench.inbox.hasten(CONSUMER)
  assert.deepEqual(await bench.claimDue({ headsOnly: true }), [])
  return { first, later: [second, third], entry: single(await bench.inbox.listQuarantine({ limit: 10 })) }
}

async function assertRunInOrder({ claimDue, apply }: InboxBench, marks: readonly InboxMark[]): Promise<void> {
  for (const mark of marks) {
    const { claim } = single(await claimDue({ headsOnly: true }))
    assert.equal(claim.id, mark.id)
    assert.deepEqual(await apply([{ mark, claim, stopKey: KEY }]), ['new'])
  }
}

export const inboxStoppedKeysCases: readonly StoreCase[] = [
  ...(Object.keys(WAYS) as Way[]).flatMap((way): StoreCase[] => [
    {
      name: `I8: a message that is quarantined ${way} stops its key, and a redrive runs it first`,
      run: (harness) =>
        withInbox(harness, async (bench) => {
          const { first, later, entry } = await stop(bench, way)
          assert.equal(entry.waitingBehind, 2)
          assert.equal(await bench.verdictOn({ mark: markOf(), stopKey: KEY }), 'behind')
          assert.equal(await bench.verdictOn({ mark: markOf(), stopKey: 'order-2' }), 'new')
          assert.deepEqual(await bench.inbox.redrive([entry.id], { ...ACT, override: false }), ['redriven'])
          await assertRunInOrder(bench, [first, ...later])
        }),
    },
    {
      name: `I8: the discard of a message that is quarantined ${way} frees its key`,
      run: (harness) =>
        withInbox(harness, async (bench) => {
          const { later, entry } = await stop(bench, way)
          assert.deepEqual(await bench.inbox.discardQuarantined([entry.id], ACT), [entry.id])
          await assertRunInOrder(bench, later)
          assert.deepEqual(await bench.inbox.listWaiting({ limit: 10 }), [])
        }),
    },
  ]),
  {
    name: 'I8: the copy of a quarantined message runs in its place, and gets no second entry if it fails too',
    run: (harness) =>
      withInbox(harness, async (bench) => {
        const { inbox, claimDue, verdictOn } = bench
        const { first, later } = await stop(bench)
        const copy = waitingOf(first, { delivery, reason: 'behind' })
        assert.equal(await verdictOn({ mark: first, stopKey: KEY }), 'behind')
        assert.deepEqual(await inbox.wait([copy]), ['stored'])
        const { claim } = single(await claimDue({ headsOnly: true }))
        assert.equal(claim.attempts, 1)
        await inbox.quarantineClaimed(claim, EXHAUSTED)
        assert.equal(single(await inbox.listQuarantine({ limit: 10 })).waitingBehind, 2)
        await inbox.wait([copy])
        await assertRunInOrder(bench, [first, ...later])
        assert.equal(single(await inbox.listQuarantine({ limit: 10 })).waitingBehind, undefined)
      }),
  },
  {
    name: 'I8: other content under the id of a quarantined message neither runs it nor frees its key',
    run: (harness) =>
      withInbox(harness, async (bench) => {
        const { inbox, claimDue } = bench
        const { first, entry } = await stop(bench)
        assert.deepEqual(await inbox.wait([waitingOf(otherContent(first), { delivery })]), ['mismatch'])
        await inbox.quarantine([quarantineOf(otherContent(first), { delivery, reason: 'mismatch' })])
        const other = single(await inbox.listQuarantine({ limit: 10, after: entry.id }))
        assert.equal(other.waitingBehind, undefined)
        await inbox.discardQuarantined([other.id], ACT)
        assert.deepEqual(await claimDue({ headsOnly: true }), [])
      }),
  },
  {
    name: 'I8: a quarantined message is not claimed, even by a consumer that keeps no order',
    run: (harness) =>
      withInbox(harness, async (bench) => {
        const { later } = await stop(bench)
        const claimed = await bench.claimDue({ headsOnly: false })
        assert.deepEqual(
          claimed.map(({ mark }) => mark.id),
          later.map(({ id }) => id),
        )
      }),
  },
  {
    name: 'I8: a quarantined message stops no key without stopsKey, or if its id was applied before',
    run: (harness) =>
      withInbox(harness, async ({ inbox, apply, verdictOn }) => {
        const applied = markOf()
        await apply([{ mark: applied }])
        await inbox.quarantine([
          quarantineOf(markOf(), { delivery }),
          quarantineOf(otherContent(applied), { delivery, stopsKey: true }),
        ])
        assert.equal(await verdictOn({ mark: markOf(), stopKey: KEY }), 'new')
      }),
  },
]
