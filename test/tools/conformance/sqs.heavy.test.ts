import { afterAll, beforeAll, describe } from 'vitest'
import { type BrokerTraits, brokerCases } from '../../../tools/conformance/broker/index.ts'
import { type SqsKind, sqsHarness } from '../../support/harnesses/sqs.ts'
import { installedServer } from '../../support/services/installed.ts'
import { type MotoService, startMoto } from '../../support/services/moto.ts'
import { runConformance, withLeftOut } from './run.ts'

const folder = installedServer('moto')

const COMMON: BrokerTraits = {
  order: 'none',
  fansOut: false,
  fetchesAhead: true,
  reportsDisconnects: false,
  countsDeliveries: true,
  atMostOnce: 'refuses',
  failsPartly: true,
  depth: ['ready', 'unacknowledged'],
  // moto is slow.
  messagesMax: 40,
  timeoutMs: 90_000,
}

const TRAITS: Record<SqsKind, BrokerTraits> = {
  standard: { ...COMMON, atMostOnce: 'sends' },
  fifo: { ...COMMON, order: 'key', keepsResends: false },
  sns: { ...COMMON, returns: false, fansOut: true, failsPartly: false, largeBytes: 150_000 },
}

describe.skipIf(folder === undefined).concurrent('with moto', () => {
  let moto: MotoService
  beforeAll(async () => {
    moto = await startMoto(String(folder))
  })
  afterAll(() => moto.stop())

  for (const kind of ['standard', 'fifo', 'sns'] as const) {
    runConformance(
      withLeftOut(brokerCases(TRAITS[kind])),
      {
        [`broker contract on SQS (${kind})`]: sqsHarness(kind, () => moto.port),
      },
      [`sqs-${kind}`],
    )
  }
})
