/**
 * Cases of the publisher half of the broker contract.
 *
 * @module
 */

import assert from 'node:assert/strict'
import { Buffer } from 'node:buffer'
import { type Claim, idsOf, kindsOf, message, publish } from './scene.ts'

export const publisherCases: readonly Claim[] = [
  {
    name: 'R23 R24: a confirmed message arrives with its id, topic, type, bytes, headers, time and ordering key',
    relaxedBy: ['textHeaders'],
    async run(scene) {
      const source = await scene.setup.queue(['order.created.v1'])
      const reader = await scene.read(source, 10)
      const sent = message('order.created.v1', {
        payload: '{"name":"Ngân hàng","emoji":"🏦"}',
        headers: { 'tenant-id': 'acme', empty: '' },
        orderingKey: 'order-7',
      })
      assert.deepEqual(await publish(await scene.publisher(), sent), { kind: 'confirmed' })
      await reader.has(1)
      const [delivery] = reader.deliveries
      assert.ok(delivery)
      assert.equal(delivery.messageId, sent.id)
      assert.equal(delivery.topic, sent.topic)
      assert.equal(delivery.type, sent.topic)
      assert.equal(delivery.contentType, sent.contentType)
      assert.equal(delivery.orderingKey, 'order-7')
      assert.equal(delivery.sentAtMs, sent.createdAtMs)
      assert.equal(delivery.source, source.name)
      assert.equal(delivery.redelivered, false)
      const text = (value: unknown) =>
        !scene.traits.textHeaders && value instanceof Uint8Array ? Buffer.from(value).toString() : value
      assert.equal(text(delivery.headers['tenant-id']), 'acme')
      assert.equal(text(delivery.headers['empty']), '')
      assert.deepEqual(Buffer.from(delivery.body), Buffer.from('{"name":"Ngân hàng","emoji":"🏦"}'))
      assert.equal(reader.subscription.ack([delivery]), 1)
    },
  },
  {
    name: 'R23: payload bytes arrive unchanged: none, every value, and more than one frame holds',
    async run(scene) {
      const { largeBytes } = scene.traits
      const reader = await scene.read(await scene.setup.queue(['bytes']), 10)
      const publisher = await scene.publisher()
      const all = Uint8Array.from({ length: 256 }, (_, index) => index)
      const large = Buffer.alloc(largeBytes + 100, all).subarray(1, largeBytes + 1)
      const sent = [new Uint8Array(0), all, large].map((payload) => message('bytes', { payload }))
      for (const each of sent) assert.equal((await publish(publisher, each)).kind, 'confirmed')
      await reader.has(3)
      for (const { id, payload } of sent) {
        const delivery = reader.deliveries.find(({ messageId }) => messageId === id)
        assert.ok(delivery && Buffer.from(delivery.body).equals(Buffer.from(payload)), `${payload.length} bytes`)
      }
    },
  },
  {
    name: 'B51 R24: one unroutable among fifty is returned, matched by its own id, and goes through once it is routed',
    when: ({ returns }) => returns,
    async run(scene) {
      await scene.setup.queue(['known'])
      const publisher = await scene.publisher()
      const lost = message('nobody.takes.this')
      const known = scene.messages(50, 'known')
      const sent = known.toSpliced(known.length >> 1, 0, lost)
      assert.deepEqual(
        await kindsOf(publisher, sent),
        sent.map((each) => (each === lost ? 'returned' : 'confirmed')),
      )
      const source = await scene.setup.queue(['nobody.takes.this'])
      assert.equal((await publish(publisher, lost)).kind, 'confirmed')
      const reader = await scene.read(source, 1)
      await reader.has(1)
      assert.deepEqual(idsOf(reader.deliveries), [lost.id])
    },
  },
  {
    name: 'B51: returns that come in any number, with one id twice on its way, are counted to the right publishes',
    when: ({ returns }) => returns,
    async run(scene) {
      await scene.setup.queue(['known'])
      const twice = message('unknown')
      const sent = [twice, message('known'), twice, message('unknown'), message('known'), message('unknown')]
      const kinds = await kindsOf(await scene.publisher(), sent)
      assert.deepEqual(kinds, ['returned', 'confirmed', 'returned', 'returned', 'confirmed', 'returned'])
    },
  },
  {
    name: 'SC26 I8: messages of one publisher arrive in the order of publishing, more of them than any buffer holds',
    when: ({ order }) => order !== 'none',
    async run(scene) {
      const source = await scene.setup.queue(['t'])
      const ids = await scene.fill(4_000, { orderingKey: 'k' })
      const reader = await scene.read(source, ids.length)
      if (scene.traits.order === 'all') {
        await reader.has(ids.length)
        assert.equal(reader.subscription.ack(reader.deliveries), ids.length)
      } else await scene.drain(reader, ids)
      assert.deepEqual(idsOf(reader.deliveries), ids)
    },
  },
  {
    name: 'messages of one publisher all arrive, more of them than any buffer holds',
    when: ({ order }) => order === 'none',
    async run(scene) {
      const source = await scene.setup.queue(['t'])
      const ids = await scene.fill(4_000)
      await scene.drain(await scene.read(source, ids.length), ids)
    },
  },
  {
    name: 'B58: two events of one entity keep two ids, and a resend keeps its own',
    relaxedBy: ['keepsResends', 'order'],
    async run(scene) {
      const { keepsResends, order } = scene.traits
      const source = await scene.setup.queue(['product.updated'])
      const publisher = await scene.publisher()
      const first = message('product.updated', { orderingKey: 'product-1', payload: '{"price":1}' })
      const second = message('product.updated', { orderingKey: 'product-1', payload: '{"price":2}' })
      for (const each of [first, second, second]) assert.equal((await publish(publisher, each)).kind, 'confirmed')
      const { subscription, deliveries } = await scene.read(source, 10)
      const expected = keepsResends ? [first.id, second.id, second.id] : [first.id, second.id]
      const arrived = () => (keepsResends ? idsOf(deliveries) : [...new Set(idsOf(deliveries))])
      await scene.eventually(`${expected.length} deliveries`, () => {
        subscription.ack(deliveries)
        return arrived().length === expected.length
      })
      if (order === 'none') assert.deepEqual(arrived().map(String).toSorted(), expected.toSorted())
      else assert.deepEqual(arrived(), expected)
    },
  },
  {
    name: 'B49 SC32 R29: publishes in flight when the connection drops all settle once; resent, none is missing',
    relaxedBy: ['reportsDisconnects'],
    needs: 'disconnect',
    async run(scene) {
      const source = await scene.setup.queue(['t'])
      const publisher = await scene.publisher()
      const sent = scene.messages(300, 't')
      const settling = kindsOf(publisher, sent)
      await scene.setup.disconnect()
      let open = sent
      let kinds = await settling
      // A client that does not notice the loss may find a dead connection with a later request.
      for (let rounds = scene.traits.reportsDisconnects ? 1 : 5; rounds > 0; rounds -= 1) {
        assert.ok(kinds.every((kind) => kind === 'confirmed' || kind === 'disconnected'))
        open = open.filter((_, index) => kinds[index] !== 'confirmed')
        await publisher.ready(scene.signal())
        kinds = await kindsOf(publisher, open)
      }
      for (const kind of kinds) assert.equal(kind, 'confirmed')
      const ids = sent.map(({ id }) => id)
      await scene.drain(await scene.read(source, 1_000), ids)
    },
  },
  {
    name: 'R28: the state reports the loss and the recovery, and ready waits for the recovery',
    needs: 'disconnect',
    when: ({ reportsDisconnects }) => reportsDisconnects,
    async run(scene) {
      await scene.setup.queue(['t'])
      const states: string[] = []
      const publisher = await scene.publisher({ onState: ({ kind }) => void states.push(kind) })
      await scene.setup.disconnect()
      await scene.eventually('the loss is reported', () => states.includes('closed'))
      await publisher.ready(scene.signal())
      assert.equal(publisher.state.kind, 'open')
      assert.equal(states.at(-1), 'open')
      assert.equal((await publish(publisher, message('t'))).kind, 'confirmed')
    },
  },
  {
    name: 'B54: a full queue refuses, the others are confirmed, and it takes messages again once there is room',
    needs: 'length-limit',
    async run(scene) {
      const source = await scene.setup.queue(['small'], { lengthMax: 3 })
      await scene.setup.queue(['wide'])
      const publisher = await scene.publisher()
      const kinds: string[] = []
      // One after the other: brokers may let a few more in before they notice that the queue is full.
      for (let index = 0; index < 20; index += 1) kinds.push((await publish(publisher, message('small'))).kind)
      assert.equal(kinds[0], 'confirmed')
      assert.equal(kinds.at(-1), 'refused')
      assert.ok(kinds.every((kind) => kind === 'confirmed' || kind === 'refused'))
      assert.equal((await publish(publisher, message('wide'))).kind, 'confirmed')
      const reader = await scene.read(source, 100)
      await reader.has(kinds.filter((kind) => kind === 'confirmed').length)
      reader.subscription.ack(reader.deliveries)
      let last = 'refused'
      await scene.eventually('room in the queue', async () => {
        last = (await publish(publisher, message('small'))).kind
        return last !== 'refused'
      })
      assert.equal(last, 'confirmed')
    },
  },
  {
    name: "a message over the broker's size limit is invalid, alone; its neighbours are not",
    needs: 'size-limit',
    async run(scene) {
      await scene.setup.queue(['t'])
      const publisher = await scene.publisher()
      const large = message('t', { payload: Buffer.alloc(scene.setup.payloadBytesMax + 1, 'x') })
      let open = [message('t'), message('t'), large, message('t'), message('t')]
      for (let round = 0; open.length > 0 && round < 20; round += 1) {
        await publisher.ready(scene.signal())
        const kinds = await kindsOf(publisher, open)
        for (const [index, each] of open.entries()) {
          if (kinds[index] !== 'disconnected') assert.equal(kinds[index], each === large ? 'invalid' : 'confirmed')
        }
        open = open.filter((_, index) => kinds[index] === 'disconnected')
      }
      assert.equal(open.length, 0)
    },
  },
  {
    name: 'B53: a blocked broker is reported as blocked, every publish settles, and publishing resumes afterwards',
    needs: 'block',
    async run(scene) {
      await scene.setup.queue(['t'])
      const publisher = await scene.publisher({ publishTimeoutMs: 1_000 })
      await scene.setup.block(true)
      assert.equal((await publish(publisher, message('t'))).kind, 'disconnected')
      assert.equal(publisher.state.kind, 'blocked')
      const waiting = publisher.ready(scene.signal())
      await scene.setup.block(false)
      await waiting
      assert.equal((await publish(publisher, message('t'))).kind, 'confirmed')
    },
  },
  {
    name: 'ready rejects with the reason of its signal, and a closed publisher answers disconnected',
    async run(scene) {
      await scene.setup.queue(['t'])
      const publisher = await scene.publisher()
      await assert.rejects(publisher.ready(AbortSignal.abort(new Error('stop now'))), /stop now/)
      await publisher.close()
      await publisher.close()
      assert.equal((await publish(publisher, message('t'))).kind, 'disconnected')
      await assert.rejects(publisher.ready(scene.signal()))
      assert.equal(publisher.state.kind, 'closed')
    },
  },
  {
    name: 'close waits for the results of messages in flight',
    async run(scene) {
      await scene.setup.queue(['t'])
      const publisher = await scene.publisher()
      const settling = kindsOf(publisher, scene.messages(200, 't'))
      await publisher.close()
      for (const kind of await settling) assert.equal(kind, 'confirmed')
    },
  },
]
