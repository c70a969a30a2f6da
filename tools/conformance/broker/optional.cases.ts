/**
 * Cases of the optional parts of the broker contract. Each runs only for a broker that declares its trait.
 *
 * @module
 */

import assert from 'node:assert/strict'
import { Buffer } from 'node:buffer'
import type { Depth, Source } from '../../../src/contracts/broker/contract.ts'
import { pause } from '../../../src/shared/waiting.ts'
import { assertSameIds, type Claim, idsOf, kindsOf, message, type Scene } from './scene.ts'

export const optionalCases: readonly Claim[] = [
  {
    name: 'R52: a message with atMostOnce arrives once, or the broker announces that it refuses it and sends nothing',
    when: ({ atMostOnce }) => atMostOnce !== undefined,
    async run(scene) {
      const refuses = scene.traits.atMostOnce === 'refuses'
      const source = await scene.setup.queue(['t'])
      const [single, plain] = [message('t', { atMostOnce: true }), message('t')]
      assert.equal(scene.setup.broker.refusesAtMostOnce?.(single) ?? false, refuses, 'refusesAtMostOnce of the broker')
      const kinds = await kindsOf(await scene.publisher(), [single, plain])
      assert.deepEqual(kinds, [refuses ? 'refused' : 'confirmed', 'confirmed'])
      const ids = refuses ? [plain.id] : [single.id, plain.id]
      const reader = await scene.read(source, 10)
      await scene.drain(reader, ids)
      await scene.quiet()
      assertSameIds(reader.deliveries, ids)
    },
  },
  {
    name: 'R24: of a batch that fails in part, exactly the confirmed messages arrive, and the others after a resend',
    when: ({ failsPartly }) => failsPartly,
    async run(scene) {
      assert.ok(scene.setup.refuseNext !== undefined, 'the set-up needs refuseNext')
      const source = await scene.setup.queue(['t'])
      const publisher = await scene.publisher()
      const sent = scene.messages(10, 't')
      await scene.setup.refuseNext(2)
      const kinds = await kindsOf(publisher, sent)
      const those = (kind: string) => sent.filter((_, index) => kinds[index] === kind)
      assert.deepEqual([those('confirmed').length, those('refused').length], [8, 2])
      const confirmed = those('confirmed').map(({ id }) => id)
      const reader = await scene.read(source, 20)
      await reader.has(8)
      await scene.quiet()
      assertSameIds(reader.deliveries, confirmed)
      assert.deepEqual(await kindsOf(publisher, those('refused')), ['confirmed', 'confirmed'])
      await reader.has(10)
    },
  },
  {
    name: 'I15: deliveryCount is the number of earlier deliveries',
    when: ({ countsDeliveries }) => countsDeliveries,
    async run(scene) {
      const source = await scene.setup.queue(['t'])
      await scene.fill(1)
      for (const earlier of [0, 1, 2]) {
        const { subscription, deliveries, has } = await scene.read(source, 1)
        await has(1)
        assert.equal(deliveries[0]?.deliveryCount ?? 0, earlier)
        await subscription.close()
      }
    },
  },
  {
    name: 'a delivery that is held for longer than its lock goes to no other consumer, also during a pause',
    when: ({ lockMs }) => lockMs !== undefined,
    async run(scene) {
      const source = await scene.setup.queue(['t'])
      await scene.fill(2)
      const first = await scene.read(source, 2)
      await first.has(2)
      await first.subscription.pause()
      const second = await scene.read(source, 2)
      await pause(1.5 * (scene.traits.lockMs ?? 0) + scene.traits.quietMs)
      assert.deepEqual([first.lost, second.deliveries], [[], []])
      assert.equal(first.subscription.ack(first.deliveries), 2)
    },
  },
  {
    name: 'deliveries whose locks have ended are reported as lost, cannot be settled, and come again',
    relaxedBy: ['marksRedeliveries'],
    when: ({ losesLocks }) => losesLocks,
    async run(scene) {
      assert.ok(scene.setup.loseLocks !== undefined, 'the set-up needs loseLocks')
      const source = await scene.setup.queue(['t'])
      const ids = await scene.fill(3)
      const { subscription, deliveries, lost, has } = await scene.read(source, 3)
      await has(3)
      const old = deliveries.slice()
      await scene.setup.loseLocks()
      await scene.eventually('three lost deliveries', () => lost.length === 3)
      assert.ok(old.every((each) => lost.includes(each)))
      await has(6)
      assertSameIds(deliveries.slice(3), ids)
      scene.assertRedelivered(deliveries.slice(3))
      assert.equal(subscription.ack(old), 0)
      assert.equal(subscription.ack(deliveries), 3)
    },
  },
  {
    name: 'a rejected delivery becomes a dead letter with its id and bytes, and does not come again',
    when: ({ rejects }) => rejects,
    async run(scene) {
      assert.ok(scene.setup.deadLetters !== undefined, 'the set-up needs deadLetters')
      const source = await scene.setup.queue(['t'])
      await scene.fill(3)
      const { subscription, deliveries, has } = await scene.read(source, 10)
      await has(3)
      const [kept, rejected, done] = deliveries
      assert.ok(kept && rejected && done)
      assert.equal(subscription.reject?.([rejected, rejected], 'mismatch'), 1)
      assert.equal(subscription.ack([rejected, done]), 1)
      assert.equal(subscription.reject?.([rejected, done], 'mismatch'), 0)
      await subscription.close()
      const dead = await scene.read(await scene.setup.deadLetters(source), 10)
      const rest = await scene.read(source, 10)
      await dead.has(1)
      await rest.has(1)
      await scene.quiet()
      assert.deepEqual([idsOf(dead.deliveries), idsOf(rest.deliveries)], [[rejected.messageId], [kept.messageId]])
      assert.deepEqual(Buffer.from(dead.deliveries[0]?.body ?? []), Buffer.from(rejected.body))
    },
  },
  {
    name: 'depth counts without a subscription, follows deliveries and acknowledgements, and obeys its signal',
    relaxedBy: ['depth'],
    when: ({ depth }) => depth.length > 0,
    async run(scene) {
      const source = await scene.setup.queue(['t'])
      const shows = (expected: Depth) => showsDepth(scene, source, expected)
      const ids = await scene.fill(5)
      await shows({ ready: 5, unacknowledged: 0, consumers: 0, lag: 5, deadLetters: 0 })
      const reader = await scene.read(source, 2)
      await reader.has(2)
      await shows({ ready: 3, unacknowledged: 2, consumers: 1, lag: 5 })
      await scene.drain(reader, ids)
      await shows({ ready: 0, unacknowledged: 0, lag: 0 })
      await assert.rejects(depthOf(source, AbortSignal.abort(new Error('not today'))))
    },
  },
  {
    name: 'depth counts a rejected delivery as a dead letter, and not as ready',
    relaxedBy: ['depth'],
    when: ({ depth, rejects }) => rejects && (depth.includes('deadLetters') || depth.includes('ready')),
    async run(scene) {
      const source = await scene.setup.queue(['t'])
      await scene.fill(1)
      const { subscription, deliveries, has } = await scene.read(source, 2)
      await has(1)
      assert.equal(subscription.reject?.(deliveries, 'mismatch'), 1)
      await showsDepth(scene, source, { ready: 0, deadLetters: 1 })
    },
  },
  {
    name: 'I15: a log names its position before it delivers, and marks the first deliveries if the answer is true',
    when: ({ asksForParts }) => asksForParts,
    async run(scene) {
      const source = await scene.setup.queue(['t'])
      await scene.fill(5, { orderingKey: 'k' })
      const known = new Set<string>()
      /** As a consumer does: true at a position where an earlier owner began. */
      const onPart = async (part: string, position: string) => {
        const isKnown = known.has(`${part} ${position}`)
        known.add(`${part} ${position}`)
        await scene.quiet()
        return isKnown
      }
      const flagsOf = async (acknowledged: number, count: number) => {
        const { subscription, deliveries, has } = await scene.read(source, 2, onPart)
        await has(2)
        subscription.ack(deliveries.slice(0, acknowledged))
        await has(count)
        await subscription.close()
        return deliveries.map(({ redelivered }) => redelivered)
      }
      assert.deepEqual(await flagsOf(0, 2), [false, false])
      assert.deepEqual(await flagsOf(2, 4), [true, true, false, false])
      assert.deepEqual(await flagsOf(0, 2), [false, false])
    },
  },
]

async function depthOf(source: Source, signal: AbortSignal): Promise<Depth> {
  assert.ok(source.depth !== undefined, 'the source needs depth')
  return await source.depth(signal)
}

/** Waits for those of the expected counts that the trait `depth` names. */
function showsDepth(scene: Scene, source: Source, expected: Depth): Promise<void> {
  let depth: Depth = {}
  return scene.eventually(
    () => `the depth ${JSON.stringify(expected)}, but ${JSON.stringify(depth)}`,
    async () => {
      depth = await depthOf(source, scene.signal())
      return scene.traits.depth.every((name) => !(name in expected) || depth[name] === expected[name])
    },
  )
}
