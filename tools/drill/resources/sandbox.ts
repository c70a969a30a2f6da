/**
 * Sandbox: the fresh database, queues, Redis and provider of one run, in which its effects are counted.
 *
 * @module
 */

import { isError } from '../../../src/shared/unknown-values.ts'
import type { Count, DrillPlace, DrillProvider, DrillWorld } from '../file/format.ts'
import { callHook } from '../file/hook.ts'
import type { Drill } from '../file/validate.ts'
import type { Route } from '../process/gateway.ts'
import type { Broker } from './broker.ts'
import { type Databases, rowsOf } from './databases.ts'
import type { PgClient } from './drivers.ts'
import { otherRoutes } from './other-routes.ts'
import { type RedisServers, type RunRedis, withRedisUrl } from './redis.ts'
import type { Uptime } from './uptime.ts'
import type { Vhost } from './vhost.ts'

export interface Sandbox {
  readonly route: Route
  readonly world: DrillWorld
  readonly vhost: Vhost | undefined
  readonly redis: RunRedis
  readonly place: DrillPlace
  /** The current value of each count. */
  counts(): Promise<Readonly<Record<string, number>>>
  close(): Promise<void>
}

export interface Servers {
  readonly drill: Drill
  readonly uptime: Uptime
  readonly databases: Databases
  readonly broker: Broker | undefined
  readonly redis: RedisServers
}

export async function openSandbox(servers: Servers, database: string): Promise<Sandbox> {
  const { drill, uptime, databases, broker } = servers
  const [provider, vhost] = await Promise.all([providerOf(drill), broker?.take()])
  // After the provider, so that a provider that fails leaves no server behind.
  const redis = await servers.redis.open()
  const session = reopening(() => databases.client(database))
  const place: DrillPlace = {
    databaseUrl: databases.urlOf(database),
    amqpUrl: vhost?.url ?? '',
    redisUrl: redis.url,
    query: session.query,
    get provider(): DrillProvider {
      if (provider === undefined) throw new TypeError('the drill names no `provider`')
      return provider
    },
  }
  return {
    route: {
      postgres: databases.address,
      database,
      amqp: broker?.address,
      vhost: vhost?.name ?? '/',
      handOver: vhost?.handOver,
      onDeclare: vhost?.onDeclare,
      ...otherRoutes(redis, provider?.url ?? ''),
    },
    world: { databaseUrl: '', amqpUrl: '', redisUrl: redis.url, providerUrl: provider?.url ?? '' },
    vhost,
    redis,
    place: withRedisUrl(place, redis.url),
    counts: () =>
      uptime.whileUp(async () => {
        const counted: [string, number][] = []
        for (const [name, count] of drill.counts) counted.push([name, await numberOf(name, count, place, vhost)])
        return Object.fromEntries(counted)
      }),
    async close() {
      await redis.close()
      await vhost?.release()
      await session.end()
      if (provider !== undefined) await callHook('`stop` of the provider', () => provider.stop())
      await databases.drop(database)
    },
  }
}

async function providerOf({ provider }: Drill): Promise<DrillProvider | undefined> {
  if (provider === undefined) return undefined
  const started: Partial<DrillProvider> | undefined = await callHook('`provider`', provider)
  if (typeof started?.url === 'string' && typeof started.stop === 'function') return started as DrillProvider
  throw new TypeError('`provider` must return { url, stop() }')
}

async function numberOf(name: string, count: Count, place: DrillPlace, vhost: Vhost | undefined): Promise<number> {
  const value = await callHook(`\`effects\` (${name})`, async (): Promise<unknown> => {
    if (typeof count === 'function') return count(place)
    if (typeof count === 'object') return vhost?.drain(count.queue, count.id)
    return Object.values((await place.query(count))[0] ?? {})[0]
  })
  const number = Number(value)
  if (value === null || value === undefined || !Number.isFinite(number)) {
    throw new TypeError(`\`effects\` (${name}) must return a number`)
  }
  return number
}

/** A session that is opened at its first use, and again after a restart of the server. */
function reopening(open: () => Promise<PgClient>): { readonly query: DrillPlace['query']; end(): Promise<void> } {
  let client: PgClient | undefined
  const end = async (): Promise<void> => {
    await client?.end().catch(() => {})
    client = undefined
  }
  return {
    async query(text, values) {
      const before = client
      client ??= await open()
      try {
        return await rowsOf(client)(text, values)
      } catch (error) {
        // Errors of the server have a SQLSTATE of five characters; 57P means that it has shut down.
        const code = isError(error) && 'code' in error ? String(error.code) : ''
        if (before === undefined || (code.length === 5 && !code.startsWith('57P') && !code.startsWith('E'))) throw error
        await end()
        client = await open()
        return rowsOf(client)(text, values)
      }
    },
    end,
  }
}
