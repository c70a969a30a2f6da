/**
 * Redis: a private server for each run, because a lock that one run leaves would falsify the next.
 *
 * A handler that connects to any other Redis gets this one instead, so the drill never writes to a Redis of the user.
 * Without `redis: true` the server starts at the first such connection.
 *
 * @module
 */

import { findRedis, type RedisService, startRedis } from '../../services/redis.ts'
import type { DrillPlace } from '../file/format.ts'
import { withPortsUsed } from '../file/own-connections.ts'
import type { Drill } from '../file/validate.ts'
import type { Address } from '../process/gateway.ts'
import { askRedis } from './redis-client.ts'
import { expireLocks, type Finished, lifetimesIn } from './redis-locks.ts'

/** The Redis of one run. */
export interface RunRedis {
  /** Empty without `redis: true`. */
  readonly url: string
  /** The ports at which the user probably has a Redis. */
  readonly otherPorts: readonly number[]
  /** Starts the server if necessary. @param insteadOf - The port that the handler wanted to reach. */
  address(insteadOf?: number): Promise<Address>
  noteCommand(words: readonly string[]): void
  /** Remembers its keys as those of finished work. For the run without faults. */
  noteFinished(): Promise<void>
  /** Removes its locks, and returns the longest time that one had left, in milliseconds; undefined without locks. */
  expireLocks(): Promise<number | undefined>
  close(): Promise<void>
}

export interface RedisServers {
  /** The same drill, whose functions get `redisUrl` and are watched. */
  readonly drill: Drill
  open(): Promise<RunRedis>
  /** Known after a run without faults that had a server. */
  version(): string | undefined
  close(): Promise<void>
}

const KEY_CHARS_MAX = 1_000
const DEFAULT_PORT = 6379
const REDIS_URL = /rediss?:\/\/[^\s'"`]*:(\d+)\b/g

const MISSING =
  'the handler uses Redis, and each run needs an empty one. Install redis-server or valkey-server (apt-get install ' +
  'redis-server, brew install redis); the drill starts it by itself'

/**
 * @param settings - The code of the drill file, and REDIS_URL.
 * @throws {TypeError} The drill has `redis: true`, and no server is installed.
 */
export async function openRedisServers(
  drill: Drill,
  settings: string,
  find: typeof findRedis = findRedis,
): Promise<RedisServers> {
  const installed = async (): Promise<void> => {
    if ((await find()) === undefined) throw new TypeError(MISSING)
  }
  if (drill.redis) await installed()
  const named = [...settings.matchAll(REDIS_URL)].map(([, port]) => Number(port))
  const otherPorts = [DEFAULT_PORT, ...named]
  // The handler follows its own REDIS_URL, but the same line in a function of the file leads to one of these ports.
  const replaced = new Set(drill.redis ? otherPorts : [])
  const usedBy = new Map<number, string>()
  /** The server that `setUp` has filled. */
  let template: RedisService | undefined
  let finished: Finished | undefined
  let version: string | undefined

  const refuseMixed = (): void => {
    const port = [...replaced].find((one) => usedBy.has(one))
    if (port === undefined) return
    throw new TypeError(
      `\`${usedBy.get(port)}\` uses the Redis ${port === 0 ? 'on a Unix socket' : `on port ${port}`}, but the handler gets an empty Redis in each run. ` +
        `${drill.redis ? 'C' : 'Add `redis: true` to the drill file, and c'}onnect to the \`redisUrl\` that the function gets`,
    )
  }
  const watched = <Place, T>(name: string, hook: (place: Place) => T | Promise<T>): ((place: Place) => Promise<T>) => {
    const call = async (place: Place): Promise<T> => {
      const result = await withPortsUsed(
        () => hook(place),
        (port) => usedBy.set(port, name),
      )
      refuseMixed()
      return result
    }
    // The drill looks for the names of tables in the source of a count.
    return Object.assign(call, { toString: () => String(hook) })
  }
  const { setUp, expire, counts } = drill
  const setUpWithRedis = async (place: Omit<DrillPlace, 'provider'>): Promise<void> => {
    template = drill.redis ? await startRedis() : undefined
    if (typeof setUp === 'function') await setUp(withRedisUrl(place, template?.url ?? ''))
    if (template !== undefined) await askRedis(template, [['SAVE']])
  }

  return {
    drill: {
      ...drill,
      setUp: typeof setUp === 'function' ? watched('setUp', setUpWithRedis) : setUp,
      expire: typeof expire === 'function' ? watched('expire', expire) : expire,
      counts: counts.map(([name, count]) => [name, typeof count === 'function' ? watched('effects', count) : count]),
    },
    async open() {
      let started: Promise<RedisService> | undefined
      let isClosed = false
      const words = new Set<string>()
      const beganAt = performance.now()
      const start = (): Promise<RedisService> => {
        if (isClosed) return Promise.reject(new Error('the run is over'))
        started ??= installed().then(() => startRedis(template?.dump))
        return started
      }
      return {
        url: drill.redis ? (await start()).url : '',
        otherPorts,
        async address(insteadOf) {
          if (insteadOf !== undefined) replaced.add(insteadOf)
          refuseMixed()
          return start()
        },
        noteCommand(command) {
          for (const word of command) if (word.length <= KEY_CHARS_MAX) words.add(word)
        },
        async noteFinished() {
          if (started === undefined) return
          finished = { lifetimes: await lifetimesIn(await started), words }
          version = /^redis_version:(\S+)/m.exec((await askRedis(await started, [['INFO', 'server']])).text)?.[1]
        },
        expireLocks: async () => started && finished && expireLocks(await started, finished, beganAt),
        async close() {
          isClosed = true
          await (await started?.catch(() => undefined))?.stop()
        },
      }
    },
    version: () => version,
    close: async () => template?.stop(),
  }
}

/** Sets `redisUrl`. Reading an empty one throws, because a client without an address connects to the user's own Redis. */
export function withRedisUrl<Place extends object>(place: Place, url: string): Place & { readonly redisUrl: string } {
  return Object.defineProperty(place as Place & { readonly redisUrl: string }, 'redisUrl', {
    enumerable: url !== '',
    get() {
      if (url === '') throw new TypeError('`redisUrl` needs `redis: true` in the drill file')
      return url
    },
  })
}
