/**
 * The broker contract, kept by brokers in this process; RabbitMQ is in ./rabbitmq.heavy.test.ts.
 */

import { describe, expect, test } from 'vitest'
import { type BrokerTraits, brokerCases, brokerConformance } from '../../../tools/conformance/broker/index.ts'
import { lockingHarness, logHarness } from '../../support/harnesses/kit-brokers.ts'
import { memoryHarness } from '../../support/harnesses/memory-broker.ts'
import { runConformance, withLeftOut } from './run.ts'

const MEMORY: BrokerTraits = {
  countsDeliveries: true,
  atMostOnce: 'sends',
  rejects: true,
  failsPartly: true,
  depth: ['ready', 'unacknowledged', 'consumers', 'deadLetters'],
}
const KIT: BrokerTraits = {
  returns: false,
  keepsResends: false,
  atMostOnce: 'refuses',
  failsPartly: true,
  messagesMax: 100,
}
const LOCKING: BrokerTraits = { ...KIT, order: 'none', countsDeliveries: true, losesLocks: true }
const LOG: BrokerTraits = {
  ...KIT,
  order: 'key',
  shares: false,
  settlesSingly: false,
  handsOver: false,
  marksRedeliveries: false,
  asksForParts: true,
  depth: ['lag'],
}

describe.concurrent('in this process', () => {
  runConformance(withLeftOut(brokerCases(MEMORY)), { 'broker contract on memory': memoryHarness }, ['memory-broker'])
  runConformance(withLeftOut(brokerCases(LOCKING)), { 'broker contract on a queue with locks': lockingHarness }, [
    'kit-locking',
  ])
  runConformance(withLeftOut(brokerCases(LOG)), { 'broker contract on a log': logHarness }, ['kit-log'])
})

test('a trait that the broker does not have fails its case, and an unknown trait is a TypeError', async () => {
  const unroutable = brokerConformance.find(({ name }) => name.includes('one unroutable among fifty'))
  await expect(unroutable?.run(logHarness)).rejects.toThrow('returned')
  expect(() => brokerCases({ settlesSingle: false } as BrokerTraits)).toThrow('settlesSingle')
})
