import { expect, onTestFinished, test } from 'vitest'
import { createOnce } from '../../../src/index.ts'
import { memoryBroker } from '../../../tools/memory/broker/index.ts'
import { memory } from '../../../tools/memory/store/index.ts'
import { eventually } from '../../support/eventually.ts'

test('drain waits for an at-most-once message whose row is deleted while drain reads the outbox', async () => {
  const [store, broker] = [memory(), memoryBroker()]
  const queue = broker.queue('readings', { topics: ['reading'] })
  const once = createOnce({ store, quiet: true })
  let published = 0
  const relay = once.relay({ broker, onEvent: ({ event }) => void (event === 'published' && published++) })
  onTestFinished(() => relay.stop())
  await once.transaction({ scope: 'meter', key: 'reading-seven', payload: null }, ({ outbox }) =>
    outbox.add({ topic: 'reading', payload: 7, delivery: 'at-most-once' }),
  )
  const pending = store.outbox.pending.bind(store.outbox)
  store.outbox.pending = async () => {
    store.outbox.pending = pending
    broker.holdConfirms()
    await relay.start()
    await eventually('the message is sent', () => queue.length === 1)
    const view = await pending()
    setImmediate(() => broker.holdConfirms(false))
    return view
  }
  await relay.drain()
  expect(published).toBe(1)
})
