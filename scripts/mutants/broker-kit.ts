/** Mutants of the kit for broker adapters. */
import { inFile, type Mutant } from './mutant.ts'

const PUBLISHER = 'test/adapters/brokers/kit/publisher.heavy.test.ts'
const SUBSCRIPTION = 'test/adapters/brokers/kit/subscription.heavy.test.ts'

export const brokerKitMutants: readonly Mutant[] = [
  ...inFile('src/adapters/brokers/kit/batch-publisher.ts', {
    'kit-sends-one-key-in-two-requests': [
      'entry.key !== null && busyKeys.has(entry.key)',
      'false',
      PUBLISHER,
      'under random faults each message settles once',
    ],
  }),
  ...inFile('src/adapters/brokers/kit/lock-renewal.ts', {
    'kit-holds-a-delivery-whose-renewal-was-refused': [
      'if (refused !== undefined && refused.length > 0) this.#holder.lose(refused)',
      '',
      SUBSCRIPTION,
      'a renewal that fails or hangs is repeated',
    ],
  }),
]
