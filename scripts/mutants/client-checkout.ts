/** Mutants of the rules for sharing the clients of a pool. */
import { inFile, type Mutant } from './mutant.ts'

const TEST = 'test/adapters/stores/postgres/connection/client-checkout.test.ts'

export const clientCheckoutMutants: readonly Mutant[] = [
  ...inFile('src/adapters/stores/postgres/connection/connection-limiter.ts', {
    'statement-waits-for-its-handler': [
      'this.#hasSpare && this.#statements === 0',
      'false',
      'test/package/inside-work.heavy.test.ts',
      'on a pool of 2 once.listen behaves as its class says',
    ],
  }),
  ...inFile('src/http/flows/atomic.ts', {
    'handler-runs-for-a-caller-that-left': [
      'exchange.hasLeft?.() === true',
      'false',
      'test/http/reports/overload.heavy.test.ts',
      'an overloaded route answers 503 with Retry-After, and one warning names its capacity',
    ],
  }),
  ...inFile('src/adapters/stores/postgres/transaction/gated-transaction.ts', {
    'next-transaction-gets-a-late-query': [
      'this.#isEnded || this.isCutOff',
      'this.isCutOff',
      TEST,
      'B105: the previous work can neither write in the next transaction nor end it',
    ],
  }),
]
