/**
 * Drill: finds every dangerous window of a handler, injects a fault there, and judges the effects.
 *
 * @module
 */

import { availableParallelism } from 'node:os'
import { relative, resolve } from 'node:path'
import { isError } from '../../src/shared/unknown-values.ts'
import { bounded } from '../../src/shared/waiting.ts'
import { compile, load } from './file/compile.ts'
import { uncaughtError } from './file/hook.ts'
import { checkedDrill, nameOfFile } from './file/validate.ts'
import { type DrillResult, resultOf, type WindowResult } from './result.ts'
import { type CampaignOptions, campaign, isolateDeliveries, isPossible, NO_FAULT } from './run/campaign.ts'
import { ResultCollector } from './run/collect-results.ts'
import { execute, plainRun, type RunResult } from './run/execute.ts'
import type { FoundWindow } from './run/find-windows.ts'
import { stepsAtWork } from './run/polls.ts'
import { openResources, type Resources } from './run/resources.ts'
import { readToken, tokenOf, type Window, windowName } from './run/window.ts'
import { refuseLiveKeys, refuseProduction } from './safety-checks.ts'

export type { DrillResult }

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
  /** Name of the window to start with, for example one that failed before. Default: the everyday ones first. */
  readonly first?: string | undefined
  /** Run only these windows: names as in the report, or parts of names. Default: all. */
  readonly only?: string | readonly string[] | undefined
  /** Run only the everyday windows, and end within 30 seconds unless `budgetMs` is given. Default false. */
  readonly quick?: boolean | undefined
  /** End at the first window that fails. Default false. */
  readonly bail?: boolean | undefined
  /** Start no new window after this time, milliseconds. A drill with windows left does not pass. Default: no limit. */
  readonly budgetMs?: number | undefined
  /** Other hosts that the drill and the handler may connect to. Default: none. */
  readonly allowHosts?: readonly string[] | undefined
  /** Name of the database in `databaseUrl`, if nothing else shows that its data may be destroyed. */
  readonly throwAway?: string | undefined
  /** Environment of the handler, also used for the defaults above. Default: that of this process. */
  readonly env?: Readonly<Record<string, string | undefined>> | undefined
  /** Called after each window. */
  readonly onProgress?: ((progress: DrillProgress) => void) | undefined
  /** Ends the drill, which then does not pass. The windows that are running count as not run. */
  readonly signal?: AbortSignal | undefined
  /**
   * Run in a child process, which cleans up even if a test runner kills this one. The drill file then shares no
   * variables with the caller. Default false, and true under Jest without `--experimental-vm-modules`.
   */
  readonly ownProcess?: boolean | undefined
}

export interface DrillProgress {
  /** Finished windows, including equal ones that need no run. */
  readonly done: number
  /** The chosen windows that are known so far. */
  readonly of: number
  readonly latest: WindowResult
}

/** For a caller that reports while the drill runs. */
export interface DrillWatcher {
  /** The instant of performance.now() from which times and limits are counted. Default: now. */
  readonly beganAt?: number | undefined
  /** Called at the start, after each change, and synchronously when the drill ends, before anything is removed. */
  readonly onChange?: ((change: DrillChange) => void) | undefined
}

export interface DrillChange {
  readonly result: DrillResult
  /** The window that has just got its verdict. */
  readonly latest?: WindowResult | undefined
  readonly running: readonly Window[]
}

/** `quick` promises 30 seconds. Its runs are cancelled earlier, because servers take time to stop. */
const QUICK_MS = { runs: 26_000, all: 28_500 }

/** Runs a drill in this process. The public function is in ./runner/in-tests.ts. */
export function drill(file: string, options: DrillOptions = {}): Promise<DrillResult> {
  return watchedDrill(file, options, {})
}

/** {@link drill} with a watcher. */
export async function watchedDrill(file: string, options: DrillOptions, watcher: DrillWatcher): Promise<DrillResult> {
  const { pairs = false, quick = false, bail = false, first, budgetMs = Number.POSITIVE_INFINITY } = options
  const only = [options.only ?? []].flat()
  if (only.some((name) => typeof name !== 'string' || name.trim() === '')) {
    throw new TypeError('`only` must be the name of a window, a part of a name, or a list of these')
  }
  if (quick && (pairs || only.length > 0)) throw new TypeError('`quick` cannot be combined with `only` or `pairs`')
  const settings: CampaignOptions = { pairs, first, only, quick, bail, budgetMs }
  const chosenBy = quick ? 'quick' : only.length > 0 ? 'only' : undefined
  return conduct({ file, start: NO_FAULT, chosenBy, ...watcher }, options, async (resources, plain, collector) => {
    const result = resultOf(NO_FAULT, plain)
    collector.add([result])
    await (result.passed
      ? campaign(resources, plain, collector, settings)
      : isolateDeliveries(resources, collector, settings))
  })
}

/**
 * Runs one window again.
 *
 * @param token - The token that the report shows for a window. Its path is relative to `folder`.
 */
export async function replayDrill(token: string, folder: string, options: DrillOptions = {}): Promise<DrillResult> {
  const { path, window } = readToken(token)
  const start = { window, name: windowName(window) }
  return conduct(
    { file: resolve(folder, path), start, chosenBy: 'only' },
    options,
    async (resources, plain, collector) => {
      if (!isPossible(resources, window)) {
        throw new TypeError(
          `${start.name}: the drill only restarts servers that it started itself; unset DATABASE_URL or AMQP_URL`,
        )
      }
      collector.learn({ notTried: ['all other windows: this is a replay'] })
      collector.add([resultOf(start, window.fault === 'none' ? plain : await execute(resources, window))])
    },
  )
}

/** Returns the token for {@link replayDrill}. */
export function drillToken(result: Pick<DrillResult, 'path'>, { window }: WindowResult, folder: string): string {
  return tokenOf(relative(folder, result.path), window)
}

interface Task extends DrillWatcher {
  readonly file: string
  /** The window that is known before the run without faults. */
  readonly start: FoundWindow
  readonly chosenBy: DrillResult['chosenBy']
}

type Use = (resources: Resources, plain: RunResult, collector: ResultCollector) => Promise<void>

/** Ends the drill on its signal and at its time limit, and returns or throws what was found. */
async function conduct(task: Task, options: DrillOptions, use: Use): Promise<DrillResult> {
  const { start, chosenBy, beganAt = performance.now(), onChange } = task
  const { signal, onProgress } = options
  const path = resolve(task.file)
  let done = 0
  const collector: ResultCollector = new ResultCollector(
    { name: nameOfFile(path), path, chosenBy },
    beganAt,
    (latest) => {
      const result = collector.result()
      onChange?.({ result, latest, running: collector.running })
      if (latest === undefined) return
      done += 1
      onProgress?.({ done, of: result.windows.filter(({ leftOut }) => !leftOut).length, latest })
    },
  )
  collector.plan([start])
  const interrupt = (): void => collector.end('interrupted')
  signal?.addEventListener('abort', interrupt)
  if (signal?.aborted === true) interrupt()
  const isLimited = chosenBy === 'quick' && options.budgetMs === undefined
  const limit = isLimited
    ? setTimeout(() => collector.end('time limit'), QUICK_MS.runs - collector.elapsedMs)
    : undefined
  const work = withResources(path, options, collector, use).catch((error: unknown) => collector.fail(error))
  // A `setUp` that hangs cannot be cancelled. Its servers are then stopped in the background.
  await (isLimited ? bounded(work, QUICK_MS.all - collector.elapsedMs) : work)
  clearTimeout(limit)
  signal?.removeEventListener('abort', interrupt)
  const result = collector.result()
  if (collector.failure === undefined) return result
  const { error } = collector.failure
  const thrown = isError(error) ? error : new Error(String(error), { cause: error })
  // Not enumerable, because test runners print every member of an error.
  Reflect.defineProperty(thrown, 'result', { value: result, configurable: true })
  throw thrown
}

/** Opens everything, runs once without faults, and removes everything after the drill has ended. */
async function withResources(path: string, options: DrillOptions, collector: ResultCollector, use: Use): Promise<void> {
  const { env = process.env } = options
  const compiled = await compile(path)
  let resources: Resources | undefined
  // A crash of this process would leave no error in the reports, and the databases of the runs behind.
  const onUncaught = (error: unknown): void =>
    void collector.awaitSignal().then(() => collector.fail(uncaughtError(error)))
  process.on('uncaughtException', onUncaught)
  try {
    refuseProduction(env)
    refuseLiveKeys(env, compiled.code)
    const loaded = checkedDrill(await load(compiled, path), path)
    collector.learn({ name: loaded.name, codeHash: compiled.codeHash })
    collector.ended.throwIfAborted()
    resources = await openResources(loaded, compiled, {
      databaseUrl: named(options.databaseUrl ?? env['DATABASE_URL']),
      amqpUrls: [options.amqpUrl ?? env['AMQP_URL'] ?? []].flat().filter((url) => url !== ''),
      workers: options.workers ?? Math.min(4, Math.max(2, availableParallelism())),
      permissions: { allowHosts: options.allowHosts ?? [], throwAway: options.throwAway },
      env,
      signal: collector.ended,
    })
    const plain = await plainRun(resources)
    collector.learn({
      trace: stepsAtWork(plain.traces[0]?.boundaries ?? [], loaded.deliveries.length),
      firstVerdictMs: collector.elapsedMs,
      versions: resources.versions,
    })
    await use(resources, plain, collector)
    collector.end()
  } catch (error) {
    await collector.awaitSignal()
    collector.fail(error)
  } finally {
    try {
      await resources?.close()
    } finally {
      await compiled.remove().finally(() => process.off('uncaughtException', onUncaught))
    }
  }
}

const named = (url: string | undefined): string | undefined => (url === '' ? undefined : url)
