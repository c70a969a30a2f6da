import { describe } from 'vitest'
import { sharedKafka } from '../../../support/kafka.ts'
import { installedServer } from '../../../support/services/installed.ts'
import { kafkaClaims } from './claims.ts'

const isMissing = sharedKafka === undefined || installedServer('confluent') === undefined

describe.skipIf(isMissing).concurrent("Kafka with Confluent's client", () => {
  if (sharedKafka !== undefined) kafkaClaims('confluent', sharedKafka)
})
