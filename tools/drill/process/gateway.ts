/**
 * Gateway: the proxy for all connections of one process of the handler.
 *
 * It has two ports. The process gets the first as the address of database, broker and Redis, before its run is known; the
 * destination is set when a run takes the process. The process redirects every other connection to the second port
 * (./outgoing.ts), and reports its source port and original destination.
 *
 * @module
 */

import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net'
import { connect as connectTls } from 'node:tls'
import { bounded } from '../../../src/shared/waiting.ts'
import { DrillRefused, hasLiveKey } from '../safety-checks.ts'
import { amqpCodec } from '../wire/amqp.ts'
import type { Codec } from '../wire/codec.ts'
import { exchangesCodec } from '../wire/exchanges.ts'
import { postgresCodec } from '../wire/postgres.ts'
import { codecOf, type Protocol, protocolOf } from '../wire/protocols.ts'
import type { HandOver } from '../wire/queue-handover.ts'
import { redisCodec } from '../wire/redis.ts'
import { type FirstPacket, firstPacket } from './first-packet.ts'
import { type Decide, type Link, link } from './link.ts'
import { type TlsOptions, unpacked } from './outgoing-tls.ts'

export interface Address {
  readonly host: string
  readonly port: number
}

/** The original destination of a connection, and its TLS options. */
export interface Target extends Address {
  /** A Unix socket, in place of host and port. */
  readonly path?: string | undefined
  readonly tls?: TlsOptions | undefined
}

/** Where the connections of one run lead. */
export interface Route {
  readonly postgres: Address
  readonly database: string
  readonly amqp?: Address | undefined
  readonly vhost: string
  readonly handOver?: HandOver | undefined
  readonly onDeclare?: ((queue: string) => void) | undefined
  /** The Redis of the run. @param insteadOf - The port that the handler wanted to reach. */
  readonly redis: (insteadOf?: number) => Promise<Address>
  /** Whether the drill file or the environment names this port as that of a Redis. */
  readonly isRedisPort: (port: number) => boolean
  readonly onRedisCommand: (words: readonly string[]) => void
  /** Whether the target is the `provider`, which belongs to this run alone. */
  readonly isProvider: (target: Target) => boolean
  /** Ends the drill with this error, because the run cannot give a true verdict. */
  readonly refuse: (error: unknown) => void
  /** Resolves with the first error of `refuse`. */
  readonly refused: Promise<unknown>
}

export interface Gateway {
  /** The port for database, broker and Redis: their protocols differ in the first bytes. */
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
  const { promise: routed, resolve: onRoute } = Promise.withResolvers<Route>()
  /** Connections that have no link yet. */
  const opening = new Set<Socket>()
  let unread = 0
  let quietSince = performance.now()
  let current: Decide = () => 'pass'
  let acknowledged = 0
  let sentLiveKey = false
  const decide: Decide = (step, side) => {
    if (side === 'after' && step.kind === 'amqp' && step.label !== 'tx.commit' && step.answer?.text === 'sent') {
      if (!step.label.startsWith('publish')) acknowledged += 1
    }
    step.unread = unread
    return current(step, side)
  }
  const onBytes = (): void => {
    quietSince = performance.now()
  }

  const join = (client: Socket, server: Socket, codec: Codec, { speaker, bytes }: FirstPacket): Link => {
    const joined = link(client, server, codec, decide, onBytes)
    links.add(joined)
    void joined.closed.then(() => {
      links.delete(joined)
      brokerLinks.delete(joined)
    })
    if (bytes.length > 0) (speaker === 'client' ? client : server).emit('data', bytes)
    for (const socket of [client, server]) opening.delete(socket.resume())
    return joined
  }
  const hold = (socket: Socket): Socket => {
    opening.add(socket)
    return socket.on('error', () => {}).once('close', () => opening.delete(socket))
  }
  const unknownProtocol = (): Codec =>
    exchangesCodec(() => {
      unread += 1
    })

  const withoutLiveKeys = (codec: Codec): Codec => ({
    ...codec,
    *fromClient(bytes) {
      sentLiveKey ||= hasLiveKey(bytes.toString('latin1'))
      if (!sentLiveKey) yield* codec.fromClient(bytes)
    },
  })

  const joinRedis = async (client: Socket, first: FirstPacket, insteadOf?: number): Promise<void> => {
    // A client that a module opens on import waits here until a run takes the process.
    const { redis, onRedisCommand, refuse } = await routed
    try {
      const address = await redis(insteadOf)
      if (!client.destroyed)
        join(client, dial(address), withoutLiveKeys(redisCodec(unknownProtocol(), onRedisCommand)), first)
    } catch (error) {
      refuse(error)
      client.destroy()
    }
  }
  const joinOutgoing = async (client: Socket, target: Target): Promise<void> => {
    const server = hold(dial(target))
    const first = await firstPacket(client, server)
    const protocol = protocolOf(first.bytes, first.speaker, route?.isRedisPort(target.port) === true)
    const ownAddress = OWN_ADDRESS[protocol]
    if ((protocol !== 'redis' && ownAddress === undefined) || route?.isProvider(target) === true) {
      join(client, server, withoutLiveKeys(codecOf(protocol, unknownProtocol())), first)
      return
    }
    server.destroy()
    if (protocol === 'redis') return joinRedis(client, first, target.port)
    client.destroy()
    const { refuse } = await routed
    refuse(new DrillRefused(`The handler connects to ${ownAddress}, so that each run has its own data`))
  }

  const wire = await listening((client) => {
    hold(client).once('data', (bytes: Buffer) => {
      client.pause()
      const first: FirstPacket = { speaker: 'client', bytes }
      const isBroker = bytes.toString('latin1', 0, 4) === 'AMQP'
      // PostgreSQL starts with a length, whose first byte is 0.
      if (!isBroker && bytes[0] !== 0) return void joinRedis(client, first)
      if (route === undefined) return client.destroy()
      if (!isBroker) return join(client, dial(route.postgres), postgresCodec(route.database), first)
      if (route.amqp === undefined) return client.destroy()
      return brokerLinks.add(
        join(client, dial(route.amqp), amqpCodec(route.vhost, route.handOver, route.onDeclare), first),
      )
    })
  })
  const outgoing = await listening((client) => {
    hold(client)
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
      if (result.kind === 'timeout') return void client.destroy()
      return joinOutgoing(client, result.value).catch(() => void client.destroy())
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
      onRoute(to)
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
      for (const socket of opening) socket.destroy()
      for (const joined of links) joined.reset()
      await Promise.all([...links].map(({ closed }) => bounded(closed, CLOSE_MS)))
    },
  }
}

/** A database or a broker at an address of the handler's own would be shared by all runs, and may hold real data. */
const OWN_ADDRESS: Readonly<Partial<Record<Protocol, string>>> = {
  postgres: 'PostgreSQL at an address of its own. Use `databaseUrl` or DATABASE_URL',
  rediss: 'Redis with TLS options that the drill cannot take over. Add `redis: true`, and use `redisUrl` without TLS',
  amqp: 'RabbitMQ at an address of its own. Name its `queues`, and use `amqpUrl` or AMQP_URL',
}

function dial({ host, port, path, tls }: Target): Socket {
  const options = { ...(path === undefined ? { host, port } : { path }), allowHalfOpen: true }
  return tls === undefined ? connect(options) : connectTls({ ...unpacked(tls), ...options })
}

async function listening(onConnection: (client: Socket) => void): Promise<Server> {
  const server = createServer({ allowHalfOpen: true, noDelay: true }, onConnection)
  server.listen(0, '127.0.0.1')
  await once(server, 'listening')
  return server
}

const portOf = (server: Server): number => (server.address() as AddressInfo).port
