/** Reads that pass topics. They are optional in the contract, so the conformance suite does not ask for them. */
import { afterAll, beforeAll, expect, test } from 'vitest'
import type { OutboxStore } from '../../../src/contracts/store/outbox/outbox-store.ts'
import { type Message, toRow } from '../../../src/domain/outbox/message.ts'
import { outboxLimits } from '../../../src/domain/outbox/options.ts'
import { TopicExclusion } from '../../../src/domain/relay/topic-exclusion.ts'
import { memory } from '../../../tools/memory/store/index.ts'
import { type Bench, openBench } from '../../support/scenes/relay.ts'

let bench: Bench
beforeAll(async () => {
  bench = await openBench()
})
afterAll(() => bench.close())

const MESSAGES: readonly Message[] = [
  { topic: 'healthy', orderingKey: 'a', payload: 0 },
  { topic: 'silent', orderingKey: 'a', payload: 1 },
  { topic: 'healthy', orderingKey: 'a', payload: 2 },
  { topic: 'silent', orderingKey: 'a', payload: 3 },
  { topic: 'silent', payload: 4 },
  { topic: 'healthy', payload: 5 },
  { topic: 'healthy', orderingKey: 'b', payload: 6 },
  { topic: 'healthy', orderingKey: 'a', payload: 7 },
]

const FILLED: Record<string, () => Promise<OutboxStore>> = {
  async memory() {
    const { outbox } = memory()
    outbox.insert(MESSAGES.map((message) => toRow(message, outboxLimits())))
    return outbox
  },
  async postgres() {
    await bench.commit(MESSAGES)
    return bench.store.outbox
  },
}

test.each(Object.entries(FILLED))(
  'I8: %s leaves out a passed topic and the later rows of its keys',
  async (_, fill) => {
    const outbox = await fill()
    const seqs = (await outbox.read(0, [], 10, 100)).rows.map(({ seq }) => seq)
    const past = async (inFlight: number[], limit: number, bytesMax: number) =>
      (await outbox.read(0, inFlight, limit, bytesMax, ['silent'])).rows.map(({ payload }) => payload).join()
    expect(await past([], 10, 100)).toBe('0,5,6')
    expect(await past(seqs.slice(0, 2), 10, 100)).toBe('5,6')
    expect(await past([], 2, 100)).toBe('0,5')
    expect(await past([], 10, 1)).toBe('0')
  },
)

test('B45: with 100,000 waiting rows or keys only passing reads go on, and they end when they find no more', () => {
  const window = { waiting: 100_000, heldUpTopics: ['silent'] }
  const passing = new TopicExclusion(window)
  expect([passing.mayRead, passing.topics, passing.hasRead(true, false)]).toEqual([true, ['silent'], false])
  window.heldUpTopics = []
  expect(passing.mayRead).toBe(false)
})
