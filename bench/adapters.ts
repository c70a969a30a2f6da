/**
 * Adapters: the package's broker and source for the URL of a bench broker. A message's topic names its queue.
 *
 * @module
 */

import { createRequire } from 'node:module'
import amqp from 'amqplib'
import type * as Kafkajs from 'kafkajs'
import type { Broker, Source } from '../src/contracts/broker/contract.ts'
import { brokers, kafkas } from './subject.ts'

const isKafka = (url: string) => url.startsWith('kafka:')

/** Loaded on demand, so that it does not count in the memory of other runs. */
export function kafkaClient(url: string): Kafkajs.Kafka {
  const { Kafka, logLevel } = createRequire(import.meta.url)('kafkajs') as typeof Kafkajs
  return new Kafka({ brokers: [new URL(url).host], connectionTimeout: 30_000, logLevel: logLevel.NOTHING })
}

export function brokerAt(url: string): Broker {
  if (isKafka(url)) return kafkas.kafka(kafkaClient(url), { topic: ({ topic }) => topic })
  return brokers.rabbitmq(() => amqp.connect(url), { exchange: '' })
}

export function sourceAt(url: string, queue: string): Source {
  if (isKafka(url)) return kafkas.kafkaTopic(kafkaClient(url), queue, { group: queue })
  return brokers.rabbitmqQueue(() => amqp.connect(url), queue, { deadLetters: 'configured' })
}
