/** Run: one path from its traces to the verdict on each of its windows. */

import { inPool } from '../../src/shared/in-pool.ts'
import type { Compiled } from '../../tools/drill/file/compile.ts'
import type { DrillFile } from '../../tools/drill/file/format.ts'
import { checkedDrill } from '../../tools/drill/file/validate.ts'
import { baselineOf } from '../../tools/drill/run/baseline.ts'
import { execute, type RunResult } from '../../tools/drill/run/execute.ts'
import { isGood } from '../../tools/drill/run/judge.ts'
import { openResources, type Resources } from '../../tools/drill/run/resources.ts'
import type { Moment } from './moment.ts'
import { type Observation, observe } from './observe.ts'
import { type Death, has, type PathWindow, windowsIn } from './states.ts'

/** One death and its result. */
export interface Died {
  readonly name: string
  readonly run: RunResult
  /** Whether the process died there. */
  readonly reached: boolean
}

/** One window and its results. */
export interface Judged extends PathWindow {
  readonly path: string
  readonly ran: readonly Died[]
  /** Whether the process died there, at each of its ends. */
  readonly reached: boolean
  /** Whether every run left one effect, including those in which the process survived. */
  readonly good: boolean
}

export interface PathResult {
  readonly path: string
  /** The steps of the first run. */
  readonly moments: readonly Moment[]
  /** Windows that most runs without faults have. */
  readonly found: readonly PathWindow[]
  readonly windows: readonly Judged[]
  /** Deaths whose place no later run had, so they came from the timing of the first runs. */
  readonly passing: readonly Death[]
  /** A run without faults that failed. Then the path has no windows. */
  readonly broken?: RunResult | undefined
  readonly tookMs: number
}

export interface Servers {
  readonly databaseUrl: string
  /** Virtual hosts for this path alone. Their number is the number of runs at once. */
  readonly amqpUrls: readonly string[]
}

/** Runs without faults. A window must be in most of them. */
const TRACES = 3
/** Most runs for a death that is not reached: the steps of a path may depend on timing. */
const TRIES = 5

/** The module of all paths: a process of it loads the one that WINDOWS_PATH names. */
export interface PathModule extends Compiled {
  /** Its source; packages are found from there. */
  readonly source: string
}

export interface RunPathOptions {
  /** Only finds the windows. */
  readonly traceOnly?: boolean
  /** Places (between which two changes) that another path has tried at both ends; here one end is enough. */
  readonly tried?: Set<string>
}

export async function runPath(
  path: string,
  file: DrillFile,
  module: PathModule,
  { databaseUrl, amqpUrls }: Servers,
  { traceOnly = false, tried = new Set() }: RunPathOptions = {},
): Promise<PathResult> {
  const began = performance.now()
  const drill = { ...checkedDrill({ default: { name: path, ...file } }, path), path: module.source }
  const resources = await openResources(drill, module, {
    databaseUrl,
    amqpUrls,
    workers: amqpUrls.length,
    permissions: { allowHosts: [], throwAway: new URL(databaseUrl).pathname.slice(1) },
    env: { ...process.env, WINDOWS_PATH: path },
  })
  try {
    const first = await observedRun(resources)
    resources.baseline = baselineOf(first.run)
    const runs = [first]
    while (runs.length < TRACES && runs.every(({ run }) => isGood(run.verdict))) runs.push(await observedRun(resources))
    const traces = runs.map(({ moments }) => moments)
    const broken = runs.find(({ run }) => !isGood(run.verdict))?.run
    const found = broken === undefined ? windowsIn(traces) : []
    const judged = traceOnly
      ? []
      : await inPool(found, amqpUrls.length, (one) => judge({ resources, path, traces, tried }, one))
    const windows = judged.filter(({ ran, good }) => ran.length > 0 || !good)
    return {
      path,
      moments: traces[0] ?? [],
      found: traceOnly ? found : windows,
      windows,
      passing: judged.flatMap(({ passing }) => passing),
      broken,
      tookMs: performance.now() - began,
    }
  } finally {
    await resources.close()
  }
}

interface ObservedRun {
  readonly run: RunResult
  readonly moments: readonly Moment[]
  readonly died: boolean
}

/** A run whose first process is observed, and killed at `death`. */
async function observedRun(resources: Resources, death?: Death): Promise<ObservedRun> {
  let observation: Observation | undefined
  const run = await execute(resources, { fault: 'none' }, (actor, context) => {
    observation ??= observe(actor, context, death)
  })
  return { run, moments: observation?.moments ?? [], died: observation?.died === true }
}

interface Judging {
  readonly resources: Resources
  readonly path: string
  readonly traces: readonly (readonly Moment[])[]
  readonly tried: Set<string>
}

async function judge(
  { resources, path, traces, tried }: Judging,
  window: PathWindow,
): Promise<Judged & { readonly passing: readonly Death[] }> {
  const ran: Died[] = []
  const passing: Death[] = []
  let good = true
  const tryOnce = async (death: Death): Promise<ObservedRun> => {
    const last = await observedRun(resources, death)
    good &&= isGood(last.run.verdict)
    return last
  }
  for (const death of tried.has(window.place) ? window.deaths.slice(0, 1) : window.deaths) {
    const missed: (readonly Moment[])[] = []
    let last = await tryOnce(death)
    while (!last.died && missed.push(last.moments) < TRIES) last = await tryOnce(death)
    // A run without a kill is one more run without faults. If none of them has the place, the path usually lacks it.
    if (!last.died && !missed.some((moments) => has(moments, death, traces))) passing.push(death)
    else ran.push({ name: death.name, run: last.run, reached: last.died })
  }
  tried.add(window.place)
  return {
    ...window,
    path,
    ran,
    passing,
    reached: ran.every(({ reached }) => reached),
    good,
  }
}
