/**
 * Resources: the database server, broker, template and spare processes that all runs of one drill share.
 *
 * @module
 */

import type { Compiled } from '../file/compile.ts'
import type { Drill } from '../file/validate.ts'
import { processEntry } from '../process/handler-process.ts'
import { type Spares, spareProcesses } from '../process/spare-processes.ts'
import { openBroker } from '../resources/broker.ts'
import { openDatabases } from '../resources/databases.ts'
import { openRedisServers } from '../resources/redis.ts'
import { openSandbox, type Sandbox } from '../resources/sandbox.ts'
import { createUptime } from '../resources/uptime.ts'
import type { Permissions } from '../safety-checks.ts'
import { type Baseline, NO_BASELINE } from './baseline.ts'
import type { Restarts } from './faults.ts'

export interface ResourceOptions {
  readonly databaseUrl: string | undefined
  readonly amqpUrls: readonly string[]
  readonly workers: number
  readonly permissions: Permissions
  /** Environment of the handler's processes. */
  readonly env: Readonly<Record<string, string | undefined>>
  /** Cancels all runs. */
  readonly signal?: AbortSignal | undefined
}

export interface Resources {
  /** After it has aborted, runs end early, and their verdicts mean nothing. */
  readonly signal: AbortSignal | undefined
  readonly drill: Drill
  /** The drill with the user's own functions, whose source can be read. Those of `drill` are wrapped. */
  readonly written: Drill
  /** Set after the run without faults. */
  baseline: Baseline
  /** How many runs may be in progress at once. */
  readonly runs: number
  readonly restarts: Restarts
  readonly versions: Readonly<Record<string, string>>
  openSandbox(): Promise<Sandbox>
  readonly processes: Spares
  close(): Promise<void>
}

/** A run spends about half of its time waiting for a lease, a time-out or the server. */
const RUNS_PER_WORKER = 2

export async function openResources(given: Drill, compiled: Compiled, options: ResourceOptions): Promise<Resources> {
  const { permissions, env } = options
  const closing: (() => Promise<unknown>)[] = []
  const close = async (): Promise<void> => {
    const failures: unknown[] = []
    for (const one of closing.splice(0).reverse()) await one().catch((error: unknown) => failures.push(error))
    if (failures.length > 0) throw failures[0]
  }
  try {
    const redis = await openRedisServers(given, [compiled.code, env['REDIS_URL'], process.env['REDIS_URL']].join(' '))
    closing.push(() => redis.close())
    const { drill } = redis
    const [databases, broker] = await both(
      openDatabases(options.databaseUrl, drill.path, permissions),
      openBroker(drill, options.amqpUrls, RUNS_PER_WORKER * options.workers, permissions),
      closing,
    )
    const runs = Math.min(RUNS_PER_WORKER * options.workers, broker?.vhosts ?? Number.POSITIVE_INFINITY)
    const entry = await processEntry()
    closing.push(() => entry.remove())
    const kind = {
      module: compiled.url,
      entry: entry.path,
      folder: entry.folder,
      hosts: permissions.allowHosts,
      databaseUrl: databases.url,
      amqpUrl: broker?.url,
      redis: drill.redis,
      env,
    }
    const processes = spareProcesses(kind, Math.min(options.workers, runs))
    closing.push(() => processes.close())
    // The first processes load meanwhile.
    await databases.prepare(drill.setUp, broker?.url ?? '')
    const uptime = createUptime()
    const apart = (restart: (() => Promise<void>) | undefined) => restart && (() => uptime.down(restart))
    return {
      drill,
      written: given,
      runs,
      signal: options.signal,
      baseline: NO_BASELINE,
      restarts: { restart: apart(databases.restart), 'broker-restart': apart(broker?.restart) },
      get versions() {
        const all = {
          node: process.version,
          postgres: databases.version,
          rabbitmq: broker?.version,
          redis: redis.version(),
        }
        return Object.fromEntries(
          Object.entries(all).filter((entry): entry is [string, string] => entry[1] !== undefined),
        )
      },
      openSandbox: async () => openSandbox({ drill, uptime, databases, broker, redis }, await databases.create()),
      processes,
      close,
    }
  } catch (error) {
    await close()
    throw error
  }
}

/** Waits for both. If one fails, the other is still registered for closing. */
async function both<A extends Closable, B extends Closable | undefined>(
  first: Promise<A>,
  second: Promise<B>,
  closing: (() => Promise<unknown>)[],
): Promise<readonly [A, B]> {
  const [a, b] = await Promise.allSettled([first, second])
  for (const one of [a, b]) {
    if (one.status === 'fulfilled' && one.value !== undefined) {
      const { value } = one
      closing.push(() => value.close())
    }
  }
  if (a.status === 'rejected') throw a.reason
  if (b.status === 'rejected') throw b.reason
  return [a.value, b.value]
}

interface Closable {
  close(): Promise<void>
}
