import { expect, test } from 'vitest'
import { play } from '../../support/any-order/play.ts'

test('I8: a batch does not apply the followers of a message that a lost transaction still locks', async () => {
  const { broken, trace } = await play({
    seed: 1,
    latencyMs: 0,
    faultRate: 0,
    noticedMs: 400,
    faults: [['p0 inbox.ask 1', 'lostAnswer']],
    relay: { strictOrder: true },
    consumer: { orderBy: true, batchMax: 50, concurrency: 1, pollMs: 100 },
    steps: [{ act: 'send', messages: [{ key: 'a' }, { key: 'a' }, { key: 'a' }] }],
  })
  expect(trace.join('\n')).toContain('-> busy new')
  expect(broken).toBeUndefined()
})
