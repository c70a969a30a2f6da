/** When nacks lead to a new channel. ./cluster.release.test.ts has the fault that needs one. */
import { expect, test } from 'vitest'
import { Nacks } from '../../../../src/adapters/brokers/rabbitmq/repeated-nack-detection.ts'

/** Gives a new channel one nack each second, and returns after how many seconds it is to be replaced. */
function secondsOfChannel(nacks: Nacks): number {
  nacks.forget()
  let seconds = -1
  while (!nacks.needsNewChannel) nacks.note(++seconds * 1_000)
  return seconds
}

test('a queue that stays full gets new channels less and less often', () => {
  const nacks = new Nacks()
  expect(Array.from({ length: 6 }, () => secondsOfChannel(nacks))).toEqual([5, 10, 20, 40, 80, 80])
})

test('after a lost channel, as in a fail-over, the next one is replaced soon again', () => {
  const nacks = new Nacks()
  secondsOfChannel(nacks)
  nacks.forget()
  expect(secondsOfChannel(nacks)).toBe(5)
})
