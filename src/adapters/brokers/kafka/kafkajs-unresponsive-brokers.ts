/**
 * Addresses: each new client of kafkajs begins at the first of `brokers`, and stays there if that address accepts connections
 * and never answers. The adapter makes new clients after each failure, so it remembers such addresses for them.
 *
 * @module
 */

import { bounded } from '../../../shared/waiting.ts'

/** The private members of a cluster that choose its first connection. */
export interface Seeded {
  /** Without a host, `build` takes the next of `brokers`. It opens no connection. */
  readonly connectionPoolBuilder: { build(node?: { readonly host?: string }): Promise<Pool> }
  connect(): Promise<void>
  disconnect(): Promise<void>
}

interface Pool {
  readonly host: string
  readonly port: number
}

const SILENT_MS = 5_000
const ADDRESSES_MAX = 100

/** By the user's `Kafka` object; the address that was silent last comes last. */
const silentAddresses = /* @__PURE__ */ new WeakMap<object, Set<string>>()

export function avoidSilentAddresses(cluster: Seeded, client: object): void {
  const silent = silentAddresses.get(client) ?? new Set<string>()
  silentAddresses.set(client, silent)
  const builder = cluster.connectionPoolBuilder
  const [build, connect] = [builder.build.bind(builder), cluster.connect.bind(cluster)]
  let addresses: readonly string[] = []
  let address = ''
  /** kafkajs builds the next pool after a refused connection. */
  let turn = 0

  builder.build = async (node) => {
    if (node?.host !== undefined) return await build(node)
    const pools = await allPools(build)
    // The builder goes on where it stopped, and `turn` needs the same order each time.
    addresses = [...new Set([...addresses.filter((one) => pools.has(one)), ...pools.keys()])]
    const order = [...addresses.filter((one) => !silent.has(one)), ...[...silent].filter((one) => pools.has(one))]
    address = order[turn++ % order.length] as string
    return pools.get(address) as Pool
  }

  cluster.connect = async () => {
    const connecting = connect()
    if ((await bounded(connecting, SILENT_MS)).kind === 'timeout') {
      silent.delete(address)
      silent.add(address)
      // If all addresses are slow, the cause may be this process, so the attempt gets its whole time.
      if (addresses.some((one) => !silent.has(one))) {
        const close = () => cluster.disconnect().catch(() => {})
        void connecting.then(close, close)
        throw new Error(`${address} has not answered within ${SILENT_MS} ms`)
      }
      await connecting
    }
    silent.delete(address)
  }
}

/** `brokers` is not readable, and may be a function, so this goes round once. */
async function allPools(build: () => Promise<Pool>): Promise<Map<string, Pool>> {
  const pools = new Map<string, Pool>()
  while (pools.size < ADDRESSES_MAX) {
    const pool = await build()
    const address = `${pool.host}:${pool.port}`
    if (pools.has(address)) break
    pools.set(address, pool)
  }
  return pools
}
