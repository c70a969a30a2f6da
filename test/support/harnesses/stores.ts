/** The stores on which a run takes a suite. No store has the same suite twice on the same server. */
import pg from 'pg'
import type { StoreHarness } from '../../../tools/conformance/store/harness.ts'
import { sized } from '../sized.ts'
import { memoryHarness } from './memory.ts'
import { postgresHarness } from './postgres.ts'

/** A driver that shows nothing of its class takes no query objects of ours: it gets simple-query strings. */
class PlainClient extends pg.Client {
  static readonly Query = undefined
}

const POOLS = {
  'pipelined pool': { pipeline: true },
  'default pool': {},
  'pool of a driver that takes no batches': { pipeline: true, Client: PlainClient },
}

/** `npm test` takes memory and the pipelined pool, the heavy run the `others`. */
export function stores(
  ...others: readonly ('default pool' | 'pool of a driver that takes no batches')[]
): Readonly<Record<string, StoreHarness>> {
  const pools = sized<readonly (keyof typeof POOLS)[]>(['pipelined pool'], others)
  return {
    ...sized<Record<string, StoreHarness>>({ memory: memoryHarness }, {}),
    ...Object.fromEntries(pools.map((name) => [`postgres, ${name}`, postgresHarness(POOLS[name])])),
  }
}
