/**
 * Cases of the source half of the broker contract.
 *
 * @module
 */

import assert from 'node:assert/strict'
import { skip } from '../skip.ts'
import { assertSameIds, type Claim, idsOf, message, publish } from './scene.ts'

export const sourceCases: readonly Claim[] = [
  {
    name: 'R65: a source with openReplies keeps replyTo and correlationId, and sends a reply to the queue of that name',
    async run(scene) {
      const requests = await scene.setup.queue(['t'])
      if (requests.openReplies === undefined) skip('the source lacks "openReplies"')
      const answers = await scene.setup.queue(['other'])
      const replies = scene.owns(requests.openReplies({ publishTimeoutMs: scene.publishTimeoutMs }))
      const [asked, answered] = [await scene.read(requests, 10), await scene.read(answers, 10)]
      await publish(await scene.publisher(), message('t', { replyTo: answers.name, correlationId: 'c-1' }))
      await asked.has(1)
      const { replyTo: queue, correlationId } = asked.deliveries[0] ?? {}
      await replies.ready(scene.signal())
      assert.equal((await publish(replies, message('t', { queue, correlationId }))).kind, 'confirmed')
      assert.equal((await publish(replies, message('t', { queue: `${queue}.gone` }))).kind, 'returned')
      await answered.has(1)
      assert.deepEqual([answered.deliveries[0]?.correlationId, asked.deliveries.length], ['c-1', 1])
    },
  },
  {
    name: 'R31: acknowledged messages never come back, and the others do, marked as redelivered',
    relaxedBy: ['marksRedeliveries'],
    when: ({ settlesSingly }) => settlesSingly,
    async run(scene) {
      const source = await scene.setup.queue(['t'])
      await scene.fill(6)
      const first = await scene.read(source, 10)
      await first.has(6)
      const [a, b, c, d, e, f] = first.deliveries
      assert.ok(a && b && c && d && e && f)
      for (const each of [c, a, f]) assert.equal(first.subscription.ack([each]), 1)
      await first.subscription.close()
      const second = await scene.read(source, 10)
      await second.has(3)
      await scene.quiet()
      assertSameIds(second.deliveries, idsOf([b, d, e]))
      scene.assertRedelivered(second.deliveries)
    },
  },
  {
    name: 'R31: many acknowledged at once, with one left out, settle exactly those',
    when: ({ settlesSingly }) => settlesSingly,
    async run(scene) {
      const source = await scene.setup.queue(['t'])
      const { length } = await scene.fill(100)
      const first = await scene.read(source, 200)
      await first.has(length)
      const left = first.deliveries[Math.floor(length * 0.8)]
      assert.equal(first.subscription.ack(first.deliveries.filter((each) => each !== left).toReversed()), length - 1)
      await first.subscription.close()
      const second = await scene.read(source, 200)
      await second.has(1)
      await scene.quiet()
      assert.deepEqual(idsOf(second.deliveries), [left?.messageId])
    },
  },
  {
    name: 'R31: a log goes on at its first unacknowledged message, and a filled hole lets it pass the later ones',
    when: ({ settlesSingly }) => !settlesSingly,
    async run(scene) {
      const source = await scene.setup.queue(['t'])
      const ids = await scene.fill(6, { orderingKey: 'k' })
      const first = await scene.read(source, 10)
      await first.has(6)
      assert.equal(first.subscription.ack(first.deliveries.toSpliced(2, 1).toReversed()), 5)
      await first.subscription.close()
      const second = await scene.read(source, 10)
      await second.has(4)
      assert.deepEqual(idsOf(second.deliveries), ids.slice(2))
      assert.equal(second.subscription.ack(second.deliveries.slice(1)), 3)
      assert.equal(second.subscription.ack(second.deliveries), 1)
      await second.subscription.close()
      const later = await scene.fill(1, { orderingKey: 'k' })
      const third = await scene.read(source, 10)
      await scene.drain(third, later)
      assert.deepEqual(idsOf(third.deliveries), later)
    },
  },
  {
    name: 'settling twice counts once',
    async run(scene) {
      const source = await scene.setup.queue(['t'])
      await scene.fill(2)
      const { subscription, deliveries, has } = await scene.read(source, 10)
      await has(2)
      const [first, second] = deliveries
      assert.ok(first && second)
      assert.equal(subscription.ack([second, second]), 1)
      assert.equal(subscription.ack([first, second]), 1)
      assert.equal(subscription.ack(deliveries), 0)
      assert.equal(subscription.release(deliveries), 0)
    },
  },
  {
    name: 'prefetch bounds the unsettled deliveries, and each settled delivery makes room for one more',
    async run(scene) {
      const source = await scene.setup.queue(['t'])
      await scene.fill(10)
      const { subscription, deliveries, has } = await scene.read(source, 3)
      await has(3)
      await scene.quiet()
      assert.equal(deliveries.length, 3)
      subscription.ack(deliveries.slice(0, 2))
      await has(5)
      await scene.quiet()
      assert.equal(deliveries.length, 5)
    },
  },
  {
    name: 'released deliveries go to another consumer, marked redelivered',
    relaxedBy: ['handsOver', 'marksRedeliveries'],
    async run(scene) {
      const { handsOver, settlesSingly } = scene.traits
      const source = await scene.setup.queue(['t'])
      await scene.fill(4)
      const first = await scene.read(source, 10)
      await first.has(4)
      await first.subscription.stop()
      const at = settlesSingly ? 1 : 0
      assert.equal(first.subscription.ack(first.deliveries.slice(at, at + 1)), 1)
      assert.equal(first.subscription.release(first.deliveries), 3)
      if (!handsOver) await first.subscription.close()
      const second = await scene.read(source, 10)
      await second.has(3)
      assertSameIds(second.deliveries, idsOf(first.deliveries.toSpliced(at, 1)))
      scene.assertRedelivered(second.deliveries)
      assert.equal(second.subscription.ack(second.deliveries), 3)
      assert.equal(first.subscription.ack(first.deliveries), 0)
    },
  },
  {
    name: 'B67: a paused subscription gets no new deliveries, can settle earlier ones, and goes on when resumed',
    relaxedBy: ['order'],
    async run(scene) {
      const source = await scene.setup.queue(['t'])
      await scene.fill(2)
      const { subscription, deliveries, lost, has } = await scene.read(source, 10)
      await has(2)
      await subscription.pause()
      await subscription.pause()
      const ids = await scene.fill(3)
      await scene.quiet()
      assert.equal(deliveries.length, 2)
      assert.deepEqual(lost, [])
      assert.equal(subscription.ack(deliveries), 2)
      await subscription.resume()
      await has(5)
      scene.assertIds(deliveries.slice(2), ids)
      assert.ok(deliveries.every(({ redelivered }) => !redelivered))
      assert.equal(subscription.ack(deliveries.slice(2)), 3)
    },
  },
  {
    name: 'a stopped subscription gets no new deliveries and can settle earlier ones',
    relaxedBy: ['fetchesAhead'],
    async run(scene) {
      const source = await scene.setup.queue(['t'])
      await scene.fill(3)
      const { subscription, deliveries, has } = await scene.read(source, 10)
      await has(3)
      await subscription.stop()
      const ids = await scene.fill(2)
      await scene.quiet()
      assert.equal(deliveries.length, 3)
      assert.equal(subscription.ack(deliveries), 3)
      await subscription.close()
      await subscription.close()
      const second = await scene.read(source, 10)
      await second.has(2)
      await scene.quiet()
      assertSameIds(second.deliveries, ids)
      assert.ok(scene.traits.fetchesAhead || second.deliveries.every(({ redelivered }) => !redelivered))
    },
  },
  {
    name: 'SC43 R28: after a lost connection unsettled deliveries are reported as lost, cannot be settled, and come again',
    relaxedBy: ['order', 'marksRedeliveries'],
    needs: 'disconnect',
    when: ({ reportsDisconnects }) => reportsDisconnects,
    async run(scene) {
      const source = await scene.setup.queue(['t'])
      const ids = await scene.fill(5)
      const { subscription, deliveries, lost, states, has } = await scene.read(source, 10)
      await has(5)
      const old = deliveries.slice()
      await scene.setup.disconnect()
      await has(10)
      assert.ok(states.includes('closed'))
      assert.equal(subscription.state.kind, 'open')
      assert.deepEqual(lost, old)
      const again = deliveries.slice(5)
      scene.assertIds(again, ids)
      scene.assertRedelivered(again)
      // A tag of the old channel must not settle the redelivery that has the same tag on the new one.
      assert.equal(subscription.ack(old), 0)
      assert.equal(subscription.release(old), 0)
      assert.equal(subscription.ack(again.slice(0, 2)), 2)
      await subscription.close()
      const rest = await scene.read(source, 10)
      await rest.has(3)
      await scene.quiet()
      scene.assertIds(rest.deliveries, idsOf(again.slice(2)))
    },
  },
  {
    name: 'a subscription that is paused when the connection drops stays paused, and resumes',
    needs: 'disconnect',
    when: ({ reportsDisconnects }) => reportsDisconnects,
    async run(scene) {
      const { subscription, deliveries, states, has } = await scene.read(await scene.setup.queue(['t']), 10)
      await subscription.pause()
      await scene.setup.disconnect()
      await scene.eventually('the loss and the recovery', () => states.includes('closed') && states.at(-1) === 'open')
      await scene.fill(2)
      await scene.quiet()
      assert.equal(deliveries.length, 0)
      await subscription.resume()
      await has(2)
    },
  },
  {
    name: 'R28: a subscription goes on after a lost connection',
    needs: 'disconnect',
    when: ({ reportsDisconnects }) => !reportsDisconnects,
    async run(scene) {
      const reader = await scene.read(await scene.setup.queue(['t']), 10)
      await scene.drain(reader, await scene.fill(2))
      await scene.setup.disconnect()
      const publisher = await scene.publisher()
      const later = message('t')
      await scene.eventually('a confirm', async () => (await publish(publisher, later)).kind === 'confirmed')
      await scene.drain(reader, [later.id])
    },
  },
  {
    name: 'two subscriptions of one queue share it, each message going to one of them',
    when: ({ shares }) => shares,
    async run(scene) {
      const source = await scene.setup.queue(['t'])
      const [first, second] = [await scene.read(source, 5), await scene.read(source, 5)]
      const ids = await scene.fill(10)
      await first.has(5)
      await second.has(5)
      assertSameIds([...first.deliveries, ...second.deliveries], ids)
    },
  },
  {
    name: 'two queues of one topic get a copy each, with the same id',
    relaxedBy: ['order'],
    when: ({ fansOut }) => fansOut,
    async run(scene) {
      const [billing, stock] = [await scene.setup.queue(['t', 'other']), await scene.setup.queue(['t'])]
      const ids = await scene.fill(3)
      for (const source of [billing, stock]) {
        const { subscription, deliveries, has } = await scene.read(source, 10)
        await has(3)
        scene.assertIds(deliveries, ids)
        assert.equal(subscription.ack(deliveries), 3)
        await subscription.close()
      }
    },
  },
  {
    name: 'subscribing with an aborted signal rejects with its reason',
    async run(scene) {
      const source = await scene.setup.queue(['t'])
      const signal = AbortSignal.abort(new Error('not today'))
      await assert.rejects(source.subscribe({ prefetch: 1, onDelivery: () => {} }, signal), /not today/)
    },
  },
]
