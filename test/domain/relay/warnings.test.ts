import { Kafka } from 'kafkajs'
import { expect, test } from 'vitest'
import { kafka } from '../../../src/adapters/brokers/kafka/index.ts'
import { missingTopic } from '../../../src/adapters/brokers/kafka/warnings.ts'
import { ADVICE_ON_COSMOS } from '../../../src/adapters/stores/cosmos/outbox/advice.ts'
import { ADVICE_ON_MONGO } from '../../../src/adapters/stores/mongodb/outbox/advice.ts'
import { ADVICE_ON_POSTGRES } from '../../../src/adapters/stores/postgres/outbox/advice.ts'
import type { RelayEvent } from '../../../src/domain/relay/events.ts'
import { ANY_STORE, RELAY, reportUnpublished } from '../../../src/domain/relay/warnings.ts'
import { Reporter } from '../../../src/shared/reporter.ts'
import { memoryBroker } from '../../../tools/testing/index.ts'

const MESSAGE = { lane: 0, messageId: 'm-1', topic: 'order.placed' }
const EVENTS: readonly RelayEvent[] = [
  { event: 'laneForeign', lane: 0 },
  { event: 'quarantined', ...MESSAGE, reason: 'invalid' },
  { event: 'waiting', ...MESSAGE, reason: 'returned', attempt: 1, delayMs: 1 },
]

test.for([
  ['PostgreSQL', ADVICE_ON_POSTGRES, /effectively-once adopt.* reset-copy.* list/s, /once\.admin/],
  ['MongoDB', ADVICE_ON_MONGO, /effectively-once adopt.* list/s, /pg_|reset-copy/],
  ['Cosmos DB', ADVICE_ON_COSMOS, /once\.admin\.adopt.* once\.admin\.quarantined/s, /pg_|reset-copy|npx/],
  ['another store', ANY_STORE, /once\.admin\.adopt/, /pg_|reset-copy/],
] as const)('on %s the warnings of a relay name only steps that exist there', ([, advice, named, absent]) => {
  const lines: string[] = []
  const reporter = new Reporter({ onEvent: ({ message }) => void lines.push(message) })
  for (const event of EVENTS) reportUnpublished(reporter, event, memoryBroker(), RELAY, advice)
  expect(lines).toHaveLength(EVENTS.length)
  expect(lines.join('\n')).toMatch(named)
  expect(lines.join('\n')).not.toMatch(absent)
})

test('a broker that knows the missing destination names it, with its own next step', () => {
  const lines: string[] = []
  const reporter = new Reporter({ onEvent: ({ message }) => void lines.push(message) })
  const broker = kafka(new Kafka({ brokers: ['127.0.0.1:1'] }), { topic: 'shop-ordrs' })
  const cause = missingTopic('shop-ordrs')
  const event = { event: 'waiting', ...MESSAGE, reason: 'returned', cause, attempt: 1, delayMs: 1 } as const
  reportUnpublished(reporter, event, broker, RELAY, ANY_STORE)
  expect(lines.join()).toMatch(/"shop-ordrs" does not exist.*create it/)
  expect(lines.join()).not.toContain('bind')
})
