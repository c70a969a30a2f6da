/**
 * The claims of listeners: prefetching and `checks`. A store may ignore `checks`, and then skips its case.
 *
 * @module
 */

import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import type { ClaimDueOptions, ClaimedWaiting, InboxRun } from '../../../src/contracts/store/inbox/inbox-store.ts'
import { skip } from '../skip.ts'
import type { StoreHarness } from './harness.ts'
import { deliveryOf, type InboxBench, markOf, single, waitingOf, withInbox } from './inbox-setup.ts'
import type { StoreCase } from './suite.ts'

type Bounds = Partial<NonNullable<ClaimDueOptions['prefetch']>>

const BODY_BYTES = 1_000
const namesOf = (rows: readonly ClaimedWaiting[]) => rows.map(({ mark }) => mark.messageId)
const runOf = ({ mark, claim, delivery }: ClaimedWaiting): InboxRun => ({ mark, claim, stopKey: delivery.orderingKey })

/** The first letter of a name is its ordering key. */
function rowOf(name: string) {
  const delivery = deliveryOf({ orderingKey: name[0], body: Buffer.alloc(BODY_BYTES) })
  return waitingOf(markOf('a', { messageId: name }), { delivery, reason: 'behind', attempts: 0, error: undefined })
}

function prefetch({ claimDue }: InboxBench, bounds: Bounds = {}): Promise<readonly ClaimedWaiting[]> {
  const prefetch = { owner: randomUUID(), limit: 100, bytesMax: 1_000_000, perKey: 100, ...bounds }
  return claimDue({ headsOnly: true, prefetch })
}

function withClaimed(
  harness: StoreHarness,
  names: readonly string[],
  bounds: Bounds,
  run: (bench: InboxBench, claimed: readonly ClaimedWaiting[]) => Promise<void>,
): Promise<void> {
  return withInbox(harness, async (bench) => {
    await bench.inbox.wait(names.map(rowOf))
    const claimed = await prefetch(bench, bounds)
    await run(bench, claimed)
  })
}

async function attemptsOf({ inbox }: InboxBench): Promise<Record<string, number>> {
  const rows = await inbox.listWaiting({ limit: 100 })
  return Object.fromEntries(rows.map(({ messageId, attempts }) => [messageId, attempts]))
}

export const inboxPrefetchCases: readonly StoreCase[] = [
  {
    name: 'I15: a prefetch counts its attempt only if that fails',
    requires: ['batches'],
    run: (harness) =>
      withClaimed(harness, ['a', 'b', 'c', 'd', 'e', 'f'], {}, async (bench, claimed) => {
        const { inbox } = bench
        const claimOf = (name: string) => single(claimed.filter(({ mark }) => mark.messageId === name)).claim
        assert.equal(claimOf('a').attempts, 1)
        assert.deepEqual(await inbox.renew([claimOf('a')], 60_000), [claimOf('a').id])
        await inbox.release([claimOf('b')], 0)
        assert.equal(await inbox.postpone(claimOf('c'), { reason: 'behind', dueInMs: 0 }), 'waiting')
        assert.equal(await inbox.postpone(claimOf('d'), { reason: 'failed', dueInMs: 0, error: 'no' }), 'waiting')
        assert.equal(await inbox.quarantineClaimed(claimOf('e'), { reason: 'refused' }), 'quarantined')
        assert.equal(await inbox.discard(claimOf('f')), 'discarded')
        assert.deepEqual(await attemptsOf(bench), { a: 0, b: 0, c: 0, d: 1 })
        assert.equal(single(await inbox.listQuarantine({ limit: 10 })).attempts, 1)
        assert.deepEqual(namesOf(await bench.claimDue()).sort(), ['b', 'c', 'd'])
      }),
  },
  {
    name: 'I8: a prefetch takes the next rows of a key, and one transaction applies them',
    requires: ['batches'],
    run: (harness) =>
      withClaimed(harness, ['a1', 'a2', 'a3', 'a4', 'b1'], { perKey: 3 }, async (bench, claimed) => {
        assert.deepEqual(namesOf(claimed), ['a1', 'a2', 'a3', 'b1'])
        assert.deepEqual(await prefetch(bench), [])
        assert.deepEqual(await bench.apply(claimed.map(runOf)), ['new', 'new', 'new', 'new'])
        assert.deepEqual(namesOf(await prefetch(bench)), ['a4'])
      }),
  },
  {
    name: 'I8: in a batch of claimed rows, those after a gap in their key are behind and keep their rows',
    requires: ['batches'],
    run: (harness) =>
      withClaimed(harness, ['a1', 'a2', 'a3', 'a4', 'b1', 'b2', 'b3'], {}, async (bench, claimed) => {
        const runs = claimed.filter(({ mark }) => !['a2', 'b1'].includes(mark.messageId)).map(runOf)
        assert.deepEqual(await bench.apply(runs), ['new', 'behind', 'behind', 'behind', 'behind'])
        assert.deepEqual(Object.keys(await attemptsOf(bench)), ['a2', 'a3', 'a4', 'b1', 'b2', 'b3'])
      }),
  },
  {
    name: 'B77: a batch is fenced if one of its rows has another owner',
    requires: ['batches'],
    run: (harness) =>
      withClaimed(harness, ['a', 'b', 'c'], {}, async (bench, claimed) => {
        await bench.inbox.release([single(claimed.slice(1, 2)).claim], 0)
        single(await prefetch(bench))
        const open = await bench.hold(claimed.map(runOf))
        assert.equal(await open.commit(undefined, []), 'fenced')
        assert.deepEqual(await attemptsOf(bench), { a: 0, b: 0, c: 0 })
      }),
  },
  {
    name: 'a prefetch keeps its bounds, and takes one row of any size',
    requires: ['batches'],
    run: (harness) =>
      withClaimed(harness, ['a1', 'a2', 'b1', 'b2', 'c1', 'c2', 'c3'], { bytesMax: 1 }, async (bench, claimed) => {
        assert.equal(claimed.length, 1)
        assert.equal((await prefetch(bench, { limit: 3 })).length, 3)
      }),
  },
  {
    name: 'I8, I9: a row is not checked if it has a mark or is behind another one',
    requires: ['batches'],
    run: (harness) =>
      withInbox(harness, async ({ inbox, apply, claimDue }) => {
        const applied = rowOf('b1')
        await apply([{ mark: applied.mark }])
        await inbox.wait([rowOf('a1'), rowOf('a2'), applied])
        const prefetch = { owner: randomUUID(), limit: 100, bytesMax: 1_000_000, perKey: 100 }
        const claimed = await claimDue({ headsOnly: true, checks: true, prefetch })
        const checked = claimed.filter((row) => row.checked)
        if (checked.length === 0) skip('the store ignores the option "checks"')
        assert.deepEqual(namesOf(checked), ['a1'])
      }),
  },
]
