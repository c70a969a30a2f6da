/**
 * Drill: finds every dangerous window of a handler, injects a fault there, and judges the effects.
 *
 * @module
 */

import { availableParallelism } from 'node:os'
import { relative, resolve } from 'node:path'
import { checkedDrill } from './file/checked.ts'
import { compile, load } from './file/compile.ts'
import { refuseLiveKeys, refuseProduction } from './resources/refuse.ts'
import { openResources, type Resources } from './resources/resources.ts'
import type { Boundary } from './run/boundary.ts'
import {
  type CampaignOptions,
  campaign,
  isolateDeliveries,
  isPossible,
  resultOf,
  type WindowResult,
} from './run/campaign.ts'
import { execute, PLAIN, plainRun, type RunResult } from './run/execute.ts'
import { readToken, tokenOf, windowName } from './run/window.ts'

export interface DrillOptions {
  /** Server for the temporary databases; empty: start a private one. Default: DATABASE_URL, otherwise a private one. */
  readonly databaseUrl?: string | undefined
  /**
   * Broker for drills that name queues. Default: AMQP_URL, otherwise a private one. Each run needs a virtual host of
   * its own; with several URLs, runs can use one each at the same time.
   */
  readonly amqpUrl?: string | readonly string[] | undefined
  /** Processors to keep busy. Each takes two runs at the same time. Default: number of processors, 2 to 4. */
  readonly workers?: number | undefined
  /** Also test a second fault during the recovery from the first. Default false. */
  readonly pairs?: boolean | undefined
  /** Name of the window to start with, for example one that failed before. Default: the most important ones first. */
  readonly first?: string | undefined
  /** Start no new window after this time, milliseconds. The remaining ones count as not passed. Default: no limit. */
  readonly budgetMs?: number | undefined
  /** Other hosts that the drill and the handler may connect to. Default: none. */
  readonly allowHosts?: readonly string[] | undefined
  /** Name of the database in `databaseUrl`, if nothing else shows that its data may be destroyed. */
  readonly throwAway?: string | undefined
  /** Environment of the handler, also used for the defaults above. Default: that of this process. */
  readonly env?: Readonly<Record<string, string | undefined>> | undefined
  /** Called after each window. */
  readonly onProgress?: ((progress: DrillProgress) => void) | undefined
  /** Ends the drill after the windows that are running. */
  readonly signal?: AbortSignal | undefined
}

export interface DrillProgress {
  /** Finished windows, including equal ones that need no run. */
  readonly done: number
  readonly of: number
  readonly latest: WindowResult
}

export interface DrillResult {
  readonly name: string
  readonly path: string
  /** SHA-256 of the handler's code in hexadecimal. */
  readonly codeHash: string
  /** True if every window was reached and passed. */
  readonly passed: boolean
  readonly windows: readonly WindowResult[]
  /** The steps of the handler in a run without faults. */
  readonly trace: readonly Boundary[]
  /** Windows that were run. The others are equal to one of these. */
  readonly run: number
  readonly firstVerdictMs: number
  readonly tookMs: number
  readonly versions: Readonly<Record<string, string>>
}

/**
 * Runs the handler of a file once without faults, and then again with a fault in each window that it found.
 *
 * @throws {TypeError} The file is not a drill, or something is missing.
 * @throws {DrillRefused} Data could be lost.
 * @throws {Error} The handler cannot be started.
 * @example
 * const result = await drill('./orders.drill.ts')
 * assert.ok(result.passed)
 */
export function drill(file: string, options: DrillOptions = {}): Promise<DrillResult> {
  return withResources(file, options, async (resources, plain, began) => {
    const { onProgress } = options
    const first = resultOf({ window: PLAIN, name: windowName(PLAIN) }, plain)
    onProgress?.({ done: 1, of: 1, latest: first })
    const settings: CampaignOptions = {
      pairs: options.pairs ?? false,
      first: options.first,
      endsAt: options.budgetMs === undefined ? Number.POSITIVE_INFINITY : began + options.budgetMs,
      signal: options.signal,
      onResult: (latest, done, of) => onProgress?.({ done: done + 1, of: of + 1, latest }),
    }
    return [
      first,
      ...(await (first.passed ? campaign(resources, plain, settings) : isolateDeliveries(resources, settings))),
    ]
  })
}

/**
 * Runs one window again.
 *
 * @param token - The token that the report shows for a failed window. Its path is relative to `folder`.
 */
export async function replayDrill(token: string, folder: string, options: DrillOptions = {}): Promise<DrillResult> {
  const { path, window } = readToken(token)
  return withResources(resolve(folder, path), options, async (resources, plain) => {
    const name = windowName(window)
    if (!isPossible(resources, window)) {
      throw new TypeError(
        `${name}: the drill only restarts servers that it started itself; unset DATABASE_URL or AMQP_URL`,
      )
    }
    return [resultOf({ window, name }, window.fault === 'none' ? plain : await execute(resources, window))]
  })
}

/** Returns the token for {@link replayDrill}. */
export function drillToken(result: Pick<DrillResult, 'path'>, { window }: WindowResult, folder: string): string {
  return tokenOf(relative(folder, result.path), window)
}

type Use = (resources: Resources, plain: RunResult, began: number) => Promise<readonly WindowResult[]>

/** Opens everything, runs once without faults, and puts the result together. */
async function withResources(file: string, options: DrillOptions, use: Use): Promise<DrillResult> {
  const began = performance.now()
  const { env = process.env } = options
  const path = resolve(file)
  const compiled = await compile(path)
  let resources: Resources | undefined
  try {
    refuseProduction(env)
    refuseLiveKeys(env, compiled.code)
    const loaded = checkedDrill(await load(compiled, path), path)
    resources = await openResources(loaded, compiled, {
      databaseUrl: named(options.databaseUrl ?? env['DATABASE_URL']),
      amqpUrls: [options.amqpUrl ?? env['AMQP_URL'] ?? []].flat().filter((url) => url !== ''),
      workers: options.workers ?? Math.min(4, Math.max(2, availableParallelism())),
      permissions: { allowHosts: options.allowHosts ?? [], throwAway: options.throwAway },
      env,
    })
    const plain = await plainRun(resources)
    const firstVerdictMs = performance.now() - began
    const windows = await use(resources, plain, began)
    return {
      name: loaded.name,
      path,
      codeHash: compiled.codeHash,
      passed: windows.every(({ passed }) => passed),
      windows,
      trace: plain.traces[0]?.boundaries ?? [],
      run: windows.filter(({ run }) => run !== undefined).length,
      firstVerdictMs,
      tookMs: performance.now() - began,
      versions: resources.versions,
    }
  } finally {
    await resources?.close()
    await compiled.remove()
  }
}

const named = (url: string | undefined): string | undefined => (url === '' ? undefined : url)
