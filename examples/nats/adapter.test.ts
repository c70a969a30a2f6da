/** Run with `node --test`, and NATS_URL of a server with JetStream. */
import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { describe, test } from 'node:test'
import { jetstreamManager } from '@nats-io/jetstream'
import { connect } from '@nats-io/transport-node'
import type { OutgoingMessage, PublishResult } from 'effectively-once'
import { brokerCases } from 'effectively-once/testing'
import { harness, lockMs, url } from './harness.ts'

void describe('NATS JetStream', { concurrency: 4 }, () => {
  // #region cases
  const cases = brokerCases({
    order: 'key',
    keepsResends: false,
    fansOut: false,
    fetchesAhead: true,
    countsDeliveries: true,
    atMostOnce: 'sends',
    lockMs,
    messagesMax: 1_200,
    timeoutMs: 60_000,
  })
  for (const each of cases) {
    void test(each.name, (t) => each.run(harness, (reason) => t.skip(reason)))
  }
  // #endregion

  void test('a Nats-* header or a line break is invalid, and a refused message is not taken for a duplicate', async () => {
    const setup = await harness.open()
    const publisher = setup.broker.openPublisher({ publishTimeoutMs: 60_000 })
    const publish = async (id: string, headers: OutgoingMessage['headers'] = {}) => {
      const message = {
        id,
        topic: 't',
        orderingKey: null,
        payload: '1',
        contentType: 'text/plain',
        headers,
        createdAtMs: 0,
      }
      return (await new Promise<PublishResult>((resolve) => publisher.publish(message, resolve))).kind
    }
    try {
      await setup.queue(['t'], { lengthMax: 1 })
      await publisher.ready(AbortSignal.timeout(60_000))
      assert.equal(await publish(randomUUID(), { 'Nats-Rollup': 'all' }), 'invalid')
      assert.equal(await publish(randomUUID(), { note: 'a\r\nNats-Rollup: all' }), 'invalid')
      assert.deepEqual(
        [await publish('a'), await publish('b'), await publish('b')],
        ['confirmed', 'refused', 'refused'],
      )
    } finally {
      await publisher.close()
      await setup.close()
    }
  })

  void test('a consumer with max_deliver gets a warning', async () => {
    const setup = await harness.open()
    const admin = await connect({ servers: url })
    try {
      const source = await setup.queue(['t'])
      const state = async () => {
        const subscription = await source.subscribe({ prefetch: 1, onDelivery: () => {} }, AbortSignal.timeout(60_000))
        const shown = JSON.stringify(subscription.state)
        await subscription.close()
        return shown
      }
      assert.doesNotMatch(await state(), /max_deliver/)
      const { consumers } = await jetstreamManager(admin)
      const { config } = await consumers.info(source.name, source.name)
      await consumers.delete(source.name, source.name)
      await consumers.add(source.name, { ...config, max_deliver: 5 })
      assert.match(await state(), /max_deliver/)
    } finally {
      await admin.close()
      await setup.close()
    }
  })
})
