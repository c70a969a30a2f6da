import { setImmediate } from 'node:timers/promises'
import { expect, onTestFinished, test, vi } from 'vitest'
import { Calls, inTurn } from '../../../../src/adapters/brokers/kafka/confluent-threads.ts'
import { Latch } from '../../../support/http/latch.ts'

function silentKafka() {
  vi.stubEnv('UV_THREADPOOL_SIZE', '4')
  const answer = new Latch()
  onTestFinished(() => {
    answer.open()
    vi.unstubAllEnvs()
  })
  const started: string[] = []
  const call = (name: string) => async () => {
    started.push(name)
    await answer.wait()
  }
  return { answer, started, call }
}

test('of four threads, the calls of one Kafka object hold one, and those of the process two', async () => {
  const { answer, started, call } = silentKafka()
  const [a, b, c] = [{}, {}, {}]
  const all = [inTurn(a, call('a1')), inTurn(a, call('a2')), inTurn(b, call('b')), inTurn(c, call('c'))]
  await setImmediate()
  expect(started).toEqual(['a1', 'b'])
  answer.open()
  await Promise.all(all)
  expect(started.toSorted()).toEqual(['a1', 'a2', 'b', 'c'])
})

test('a connection drops its waiting calls, and disconnects after the running one', async () => {
  const { answer, started, call } = silentKafka()
  const calls = new Calls({})
  const [running, waiting] = [calls.run(call('running')), calls.run(call('waiting'))]
  await answer.reached
  const closed = calls.close(call('disconnect'))
  await expect(waiting).rejects.toThrow('the connection is closed')
  await setImmediate()
  expect(started).toEqual(['running'])
  answer.open()
  await Promise.all([running, closed])
  expect(started).toEqual(['running', 'disconnect'])
})
