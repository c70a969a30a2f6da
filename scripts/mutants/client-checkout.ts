/** Mutants of the rules for passing a client from one transaction to the next. */
import { inFile, type Mutant } from './mutant.ts'

const TEST = 'test/adapters/stores/postgres/connection/client-checkout.test.ts'

export const clientCheckoutMutants: readonly Mutant[] = [
  ...inFile('src/adapters/stores/postgres/connection/client-checkout.ts', {
    'client-never-returns-to-its-pool': [
      ' && performance.now() < this.#endsAtMs',
      '',
      TEST,
      'a client goes back to its pool after a second outside of it',
    ],
    'broken-client-is-passed-on': [
      'this.broken === undefined && ',
      '',
      TEST,
      'B105: a client that was given up as broken does not go to the next caller',
    ],
  }),
  ...inFile('src/adapters/stores/postgres/connection/wire/pool-bypass.ts', {
    'pool-bypass-skips-a-subclass': [
      "String(inherited).includes('this._pendingQueue.push')",
      'true',
      TEST,
      'a client goes back to its pool if a subclass has its own connect',
    ],
    'pool-bypass-skips-a-proxy': [
      'types.isProxy(pool)',
      'false',
      TEST,
      'a client goes back to its pool if the pool is a proxy, which may choose a database for each request',
    ],
    'pool-bypass-skips-a-wrapper': [
      'pool.connect !== connect || ',
      '',
      TEST,
      'a client goes back to its pool if connect is wrapped',
    ],
    'pool-bypass-skips-a-listener': [
      "pool.listenerCount('acquire') + ",
      '',
      TEST,
      'a client goes back to its pool if the pool has a listener for acquire',
    ],
    'pool-bypass-ignores-max-uses': [
      'Number.isFinite(pool.options.maxUses)',
      'false',
      TEST,
      'a client goes back to its pool if the pool counts uses',
    ],
    'pool-bypass-starves-the-application': [
      'pool.waitingCount === 0 && ',
      '',
      TEST,
      'a client goes back to its pool if the application waits at the pool',
    ],
    'pool-bypass-outlives-the-pool': [
      ' && !pool.ending',
      '',
      TEST,
      'a client goes back to its pool if the pool is ending',
    ],
  }),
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
