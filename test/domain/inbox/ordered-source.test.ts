import { expect, onTestFinished, test } from 'vitest'
import { memoryHarness } from '../../support/harnesses/memory.ts'
import { openScene } from '../../support/scenes/inbox.ts'

test('I8: the consumer of an ordered source keeps the order of a key without orderBy, also over a failure', async () => {
  const scene = await openScene(memoryHarness)
  onTestFinished(() => scene.close())
  const ids = await scene.publish({ orderingKey: 'k' }, { orderingKey: 'k' }, { orderingKey: 'k' })
  const source = scene.broker.source('orders')
  const applied: string[] = []
  const consumer = await scene.consume({
    source: { name: source.name, ordered: true, subscribe: (options, signal) => source.subscribe(options, signal) },
    handle: ({ message }) => {
      if (message.id === ids[0] && message.attempt === 1) throw new Error('not yet')
      applied.push(message.id)
    },
  })
  await expect.poll(() => applied.length, { timeout: 60_000 }).toBe(3)
  await consumer.stop()
  expect(applied).toEqual(ids)
})
