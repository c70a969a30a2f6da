/**
 * Gateway: the proxy for all connections of one process of the handler.
 *
 * It has two ports. The process gets the first as the address of database and broker, before its run is known; the
 * destination is set when a run takes the process. The process redirects every other connection to the second port
 * (./outgoing.ts), and reports its source port and original destination.
 *
 * @module
 */

import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net'
import { connect as connectTls } from 'node:tls'
import { bounded } from '../../../shared/waiting.ts'
import { hasLiveKey } from '../resources/refuse.ts'
import { amqpCodec } from '../wire/amqp.ts'
import type { Codec } from '../wire/codec.ts'
import { httpCodec } from '../wire/http.ts'
import { postgresCodec } from '../wire/postgres.ts'
import { type Decide, type Link, link } from './link.ts'
import { type TlsOptions, unpacked } from './outgoing-tls.ts'

export interface Address {
  readonly host: string
  readonly port: number
}

/** The original destination of a connection, and its TLS options. */
export interface Target extends Address {
  readonly tls?: TlsOptions | undefined
}

/** Where the connections of one run lead. */
export interface Route {
  readonly postgres: Address
  readonly database: string
  readonly amqp?: Address | undefined
  readonly vhost: string
}

export interface Gateway {
  /** The port for both database and broker: their protocols differ in the first bytes. */
  readonly port: number
  /** The port to which the process redirects its other connections. */
  readonly outgoingPort: number
  /** Called before and after every step. */
  decide: Decide
  /** When the last bytes passed, by performance.now(). */
  readonly quietSince: number
  /** Steps that are under way. */
  readonly waiting: number
  /** Messages handed to the process and not acknowledged. */
  readonly unsettled: number
  /** Whether the process tried to send a live key of a provider. The bytes were dropped. */
  readonly sentLiveKey: boolean
  /** Acknowledgements that have reached the broker. */
  readonly acknowledged: number
  lead(route: Route): void
  /** The process has opened a connection from this port of its own and wanted to reach `target`. */
  expect(localPort: number, target: Target): void
  /** Disconnects the process on the broker's side, so that its unacknowledged messages are delivered again. */
  abandonBroker(): void
  close(): Promise<void>
}

const CLOSE_MS = 2_000
/** The longest wait for the process to report the destination of a connection. */
const TARGET_MS = 5_000

export async function openGateway(): Promise<Gateway> {
  const links = new Set<Link>()
  const brokerLinks = new Set<Link>()
  const targets = new Map<number, (target: Target) => void>()
  const known = new Map<number, Target>()
  let route: Route | undefined
  let quietSince = performance.now()
  let current: Decide = () => 'pass'
  let acknowledged = 0
  let sentLiveKey = false
  const decide: Decide = (step, side) => {
    if (side === 'after' && step.kind === 'amqp' && step.label !== 'tx.commit' && step.answer?.text === 'sent') {
      if (!step.label.startsWith('publish')) acknowledged += 1
    }
    return current(step, side)
  }
  const onBytes = (): void => {
    quietSince = performance.now()
  }

  const join = (client: Socket, { host, port, tls }: Target, codec: Codec, first?: Buffer): Link => {
    const server =
      tls === undefined
        ? connect({ host, port, allowHalfOpen: true })
        : connectTls({ ...unpacked(tls), host, port, ALPNProtocols: ['http/1.1'] })
    const joined = link(client, server, codec, decide, onBytes)
    links.add(joined)
    void joined.closed.then(() => {
      links.delete(joined)
      brokerLinks.delete(joined)
    })
    if (first !== undefined) client.emit('data', first)
    return joined
  }

  const withoutLiveKeys = (codec: Codec): Codec => ({
    ...codec,
    *fromClient(bytes) {
      sentLiveKey ||= hasLiveKey(bytes.toString('latin1'))
      if (!sentLiveKey) yield* codec.fromClient(bytes)
    },
  })

  const wire = await listening((client) => {
    client.on('error', () => {})
    client.once('data', (first: Buffer) => {
      if (route === undefined) return client.destroy()
      const isBroker = first.toString('latin1', 0, 4) === 'AMQP'
      if (!isBroker) return join(client, route.postgres, postgresCodec(route.database), first)
      if (route.amqp === undefined) return client.destroy()
      return brokerLinks.add(join(client, route.amqp, amqpCodec(route.vhost), first))
    })
  })
  const outgoing = await listening((client) => {
    client.on('error', () => {})
    const { remotePort = 0 } = client
    const target = new Promise<Target>((resolve) => {
      const reported = known.get(remotePort)
      if (reported === undefined) targets.set(remotePort, resolve)
      else resolve(reported)
    })
    client.pause()
    void bounded(target, TARGET_MS).then((result) => {
      known.delete(remotePort)
      targets.delete(remotePort)
      if (result.kind === 'timeout') return client.destroy()
      join(client, result.value, withoutLiveKeys(httpCodec()))
      return client.resume()
    })
  })

  return {
    port: portOf(wire),
    outgoingPort: portOf(outgoing),
    get decide() {
      return current
    },
    set decide(next) {
      current = next
    },
    get quietSince() {
      return quietSince
    },
    get waiting() {
      return [...links].reduce((sum, { waiting }) => sum + waiting, 0)
    },
    get unsettled() {
      return [...brokerLinks].reduce((sum, { codec }) => sum + (codec.unsettled ?? 0), 0)
    },
    get sentLiveKey() {
      return sentLiveKey
    },
    get acknowledged() {
      return acknowledged
    },
    lead(to) {
      route = to
    },
    expect(localPort, target) {
      const waiting = targets.get(localPort)
      if (waiting === undefined) known.set(localPort, target)
      else waiting(target)
    },
    abandonBroker() {
      for (const joined of brokerLinks) joined.abandon()
      brokerLinks.clear()
    },
    async close() {
      for (const server of [wire, outgoing]) server.close()
      for (const joined of links) joined.reset()
      await Promise.all([...links].map(({ closed }) => bounded(closed, CLOSE_MS)))
    },
  }
}

async function listening(onConnection: (client: Socket) => void): Promise<Server> {
  const server = createServer({ allowHalfOpen: true, noDelay: true }, onConnection)
  server.listen(0, '127.0.0.1')
  await once(server, 'listening')
  return server
}

const portOf = (server: Server): number => (server.address() as AddressInfo).port
