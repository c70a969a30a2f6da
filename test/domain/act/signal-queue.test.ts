import { setImmediate } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { SignalQueue } from '../../../src/domain/act/signal-queue.ts'

/** Sends one signal for each id. `started` has the function that ends each attempt, in the order of their starts. */
function sending(ids: readonly string[]) {
  const queue = new SignalQueue()
  const started: ((answer: string | Promise<string>) => void)[] = []
  const attempt = () => new Promise<string>((resolve) => started.push(resolve))
  for (const id of ids) queue.send(id, attempt).catch(() => undefined)
  return started
}

test('signals to one job start one after another, and do not hold up another job', async () => {
  const started = sending(['a', 'a', 'a', 'b'])
  await setImmediate()
  expect(started).toHaveLength(2)
  started[0]?.('early')
  await setImmediate()
  expect(started).toHaveLength(3)
})

test.each([
  ['busy', () => 'busy'],
  ['a failure', () => Promise.reject(new Error('no answer'))],
])('after %s all waiting signals start together', async (_, answer) => {
  const started = sending(['a', 'a', 'a', 'a'])
  await setImmediate()
  started[0]?.(answer())
  await setImmediate()
  expect(started).toHaveLength(4)
})
