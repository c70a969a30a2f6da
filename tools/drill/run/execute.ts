/**
 * Execute: runs one window, from a fresh sandbox to its verdict.
 *
 * @module
 */

import type { DrillFile } from '../file/format.ts'
import { callHook } from '../file/hook.ts'
import { type Drill, isRequest } from '../file/validate.ts'
import type { Sandbox } from '../resources/sandbox.ts'
import { DrillRefused } from '../safety-checks.ts'
import { baselineOf, NO_BASELINE } from './baseline.ts'
import { type Boundary, stepName, type Trace } from './boundary.ts'
import { countEffects, type Expected } from './count.ts'
import { type Counted, countedOf } from './count-targets.ts'
import { standbyBefore } from './duplicate.ts'
import type { Death, RunEvent } from './event.ts'
import { arm, type FaultContext } from './faults.ts'
import { hasKey, otherPayloadOf } from './find-windows.ts'
import { type Ended, isGood, judge, statusAndBody, type Verdict } from './judge.ts'
import { withLocksExpiring } from './lock-expiry.ts'
import { earlierPlace } from './polls.ts'
import type { Resources } from './resources.ts'
import { deliver } from './retry-delivery.ts'
import { type Actor, Run } from './run.ts'
import { otherReading, type Reading } from './status-meaning.ts'
import { accepts } from './success.ts'
import { type At, type BoundaryFault, type Window, windowName } from './window.ts'

/** The result of a run. */
export interface RunResult {
  readonly verdict: Verdict
  /** Whether the run reached the window. If not, it proves nothing. */
  readonly reached: boolean
  readonly counts: Readonly<Record<string, number>>
  /** The promised value of each count. */
  readonly expected: Readonly<Record<string, number>>
  /** Where each count looks. */
  readonly counted: Readonly<Record<string, Counted>>
  readonly ended: readonly Ended[]
  /** The processes that ended by themselves. They do not change the verdict. */
  readonly deaths: readonly Death[]
  readonly events: readonly RunEvent[]
  /** Boundaries of each process. */
  readonly traces: readonly Trace[]
  /** Output of the processes. */
  readonly output: string
  readonly tookMs: number
  /** Milliseconds from the first delivery until everything was finished. */
  readonly settledMs: number
}

export const PLAIN: Window = { fault: 'none' }

/**
 * Runs without faults and sets the baseline. If the handler refuses with a 409, the first run retries until that answer
 * is known to be final. Its trace is full of these retries, so a second run replaces it.
 */
export async function plainRun(resources: Resources): Promise<RunResult> {
  const plain = await execute(resources, PLAIN)
  resources.baseline = baselineOf(plain)
  if (plain.ended.every(({ vainMs }) => vainMs === undefined)) return plain
  const once = await execute(resources, PLAIN)
  resources.baseline = baselineOf(once)
  return once
}

/** Called for each process of a run before anything is delivered to it. */
export type OnActor = (actor: Actor, context: FaultContext) => void

export async function execute(resources: Resources, window: Window, onActor?: OnActor): Promise<RunResult> {
  if (window.fault === 'behind') return runPair(resources, window)
  if ((window.fault === 'alone' || window.fault === 'again') && onActor === undefined)
    return runReference(resources, window)
  const expected = expectedOf(resources.drill, window)
  const { drill, baseline } = resources
  let standbyAt = standbyBefore(window, baseline, drill.deliveries.length)
  let run = await runWindow(resources, window, expected, { onActor, standbyAt })
  // The second process may have fetched the work by itself, before the first came to the window.
  if (!run.reached && standbyAt !== undefined) {
    standbyAt = undefined
    run = await runWindow(resources, window, expected, { onActor })
  }
  if (!isGood(run.verdict) || window.fault === 'none') return run
  if (!run.reached) {
    const earlier = earlierWindow(drill, window, run.traces)
    return earlier === undefined ? run : execute(resources, earlier, onActor)
  }
  const reading = await otherReading(
    { ...run, fault: window.fault, baseline, sameAnswers: sameAnswers(drill) },
    async () => (await runReference(resources, { fault: 'again' })).ended,
  )
  return reading === undefined ? run : runWindow(resources, window, expected, { onActor, standbyAt, reading })
}

/** The same fault at an earlier step of the same name, if a poller took fewer of them this time. */
function earlierWindow({ deliveries }: Drill, window: Window, traces: readonly Trace[]): Window | undefined {
  const earlier = (at: At, actor: number): At | undefined =>
    earlierPlace(at, traces[actor - 1]?.boundaries ?? [], deliveries.length)
  const { at, second } = window
  if (at !== undefined && traces[0]?.struckAt === undefined) {
    const first = earlier(at, 1)
    return first && { ...window, at: first }
  }
  const next = second && earlier(second.at, second.actor)
  return second && next && { ...window, second: { ...second, at: next } }
}

const referencesOf = new WeakMap<Resources, Map<string, Promise<RunResult>>>()

/** Cached, because a delivery alone and a plain repeat are both windows and references for other windows. */
function runReference(resources: Resources, window: Window): Promise<RunResult> {
  const runs = referencesOf.get(resources) ?? new Map<string, Promise<RunResult>>()
  referencesOf.set(resources, runs)
  const name = windowName(window)
  const known = runs.get(name)
  if (known !== undefined) return known
  const running = runWindow(resources, window, expectedOf(resources.drill, window))
  runs.set(name, running)
  return running
}

/** A delivery that follows another must have the same effects as it has alone. */
async function runPair(resources: Resources, window: Window): Promise<RunResult> {
  const alone: RunResult[] = []
  for (const number of window.deliveries ?? []) {
    alone.push(await runReference(resources, { fault: 'alone', deliveries: [number] }))
  }
  const expected = resources.drill.counts.map(([name]): [string, number] => [
    name,
    alone.reduce((sum, { counts }) => sum + (counts[name] ?? 0), 0),
  ])
  const both = await runWindow(resources, window, Object.fromEntries(expected))
  const difference = differenceOf(both.traces[0]?.boundaries ?? [], alone.at(-1)?.traces[0]?.boundaries ?? [])
  return difference === undefined
    ? both
    : { ...both, events: [...both.events, { actor: 0, text: difference, kind: 'note' }] }
}

/** The first step at which the last delivery of `both` gets another answer than it gets `alone`. */
function differenceOf(both: readonly Boundary[], alone: readonly Boundary[]): string | undefined {
  const last = both.filter(({ toldBefore }) => toldBefore > 0)
  for (const [index, boundary] of alone.entries()) {
    const here = last[index]
    const answer = (one: Boundary | undefined): string =>
      one === undefined ? 'nothing' : `${stepName(one)} -> ${one.answer?.text ?? ''}`
    if (answer(here) !== answer(boundary)) return `here it is ${answer(here)}; alone it is ${answer(boundary)}`
  }
  return undefined
}

function expectedOf({ counts, expected, deliveries }: Drill, { deliveries: some }: Window): Expected {
  if (some !== undefined && expected !== deliveries.length) return undefined
  return Object.fromEntries(counts.map(([name]) => [name, some === undefined ? expected : some.length]))
}

interface RunOptions {
  readonly onActor?: OnActor | undefined
  readonly standbyAt?: number | undefined
  readonly reading?: Reading
}

async function runWindow(
  resources: Resources,
  window: Window,
  promised: Expected,
  { onActor = () => {}, standbyAt, reading }: RunOptions = {},
): Promise<RunResult> {
  const began = performance.now()
  const { drill, restarts } = resources
  resources.signal?.throwIfAborted()
  const sandbox = await resources.openSandbox()
  const { fault, at, second } = window
  const run: Run = new Run({
    drill,
    sandbox,
    settleMs: drill.settleMs + resources.baseline.settledMs,
    baseline: resources.baseline,
    reading,
    signal: resources.signal,
    spawn: () => resources.processes.take(),
    onActor(actor) {
      const context = { run, drill, restarts }
      if (actor.number === 1 && at !== undefined) arm({ fault: fault as BoundaryFault, at }, actor, context)
      if (actor.number === second?.actor) arm(second, actor, context)
      onActor(actor, context)
    },
  })
  let refusal: { readonly error: unknown } | undefined
  void sandbox.route.refused.then((error) => {
    refusal = { error }
    run.stall.giveUp()
  })
  try {
    await run.start()
    const playedAt = performance.now()
    const otherDone = await withLocksExpiring(run, play(run, window, standbyAt))
    const vainMs = run.ended.reduce((sum, ended) => sum + (ended.vainMs ?? 0), 0)
    const settledMs = performance.now() - playedAt - vainMs
    // The usual duration is now known, so missing effects get as much time as they will get in later runs.
    if (resources.baseline === NO_BASELINE) run.stall.setSettleMs(drill.settleMs + settledMs)
    const counts = await withLocksExpiring(run, countEffects(run, promised))
    if (refusal !== undefined) throw refusal.error
    if (fault === 'none') await sandbox.redis.noteFinished()
    const expected = promised ?? someOf(counts, drill.expected)
    const { ended, deaths, events, actors } = run
    if (actors.some(({ process }) => process.gateway.sentLiveKey)) {
      throw new DrillRefused('the handler was about to send a live key of a provider; a drill repeats calls on purpose')
    }
    run.note(0, sentence(counts, expected), { kind: 'count' })
    const met = (number: number): boolean => actors[number - 1]?.tracer.met === true
    return {
      verdict: judge({
        ended,
        counts,
        expected,
        sameAnswers: sameAnswers(drill),
        sameStatus: drill.sameResponse,
        usually: (delivery) => resources.baseline.end(delivery)?.kind,
        otherDone,
      }),
      reached: (at === undefined || met(1)) && (second === undefined || met(second.actor)),
      counts,
      expected,
      counted: countedOf(drill),
      ended,
      deaths,
      events,
      traces: actors.map(({ number, tracer: { boundaries, struckAt } }) => ({ actor: number, boundaries, struckAt })),
      output: actors.map(({ process }) => process.output).join(''),
      tookMs: performance.now() - began,
      settledMs,
    }
  } finally {
    await run.close()
    await sandbox.close()
  }
}

/** The expected counts for a part of the deliveries: the actual ones, unless there is no effect at all or too many. */
function someOf(counts: Readonly<Record<string, number>>, most: number): Readonly<Record<string, number>> {
  const nothing = Object.values(counts).every((count) => count === 0)
  return Object.fromEntries(Object.entries(counts).map(([name, count]) => [name, nothing ? 1 : Math.min(count, most)]))
}

/** Sends the deliveries of a window. Returns whether another payload under the same key was answered with success. */
async function play(run: Run, { fault, deliveries: some }: Window, standbyAt: number | undefined): Promise<boolean> {
  const { drill, sandbox } = run
  const chosen = drill.deliveries.filter((_, number) => some === undefined || some.includes(number))
  const deliveries = fault === 'reorder' ? chosen.toReversed() : chosen
  for (const [number, delivery] of deliveries.entries()) {
    if (number === standbyAt) await run.startStandby()
    const times = fault === 'at-once' ? 3 : 1
    await Promise.all(Array.from({ length: times }, () => deliver(run, delivery)))
  }
  if (fault === 'again') {
    for (const delivery of deliveries) await deliver(run, delivery)
    run.note(0, 'the process is replaced by a new one', { fault })
    await Promise.all(run.actors.map(({ process }) => process.kill()))
    for (const delivery of deliveries) await deliver(run, delivery)
  }
  if (fault === 'retention') {
    run.note(0, 'time passes (`expire`)', { kind: 'fault', fault })
    await expire(drill.expire, sandbox)
    for (const delivery of deliveries) await deliver(run, delivery)
  }
  const other = fault === 'other-payload' ? otherPayloadOf(drill) : undefined
  if (other === undefined) return false
  run.note(0, 'another payload comes under the same key', { kind: 'fault', fault })
  if (!isRequest(other)) {
    await deliver(run, other)
    return false
  }
  const result = await run.attempt(await run.current(), other)
  return result.kind === 'done' && accepts(...statusAndBody(result.answer))
}

async function expire(by: DrillFile['expire'], { place }: Sandbox): Promise<void> {
  await callHook('`expire`', async () => {
    if (typeof by === 'string') await place.query(by)
    else await by?.(place)
  })
}

function sameAnswers({ sameResponse, deliveries }: Drill): boolean {
  return sameResponse ?? deliveries.some((delivery) => isRequest(delivery) && hasKey(delivery))
}

function sentence(counts: Readonly<Record<string, number>>, expected: Readonly<Record<string, number>>): string {
  return Object.entries(counts)
    .map(([name, count]) => `${name}: ${count}, promised ${expected[name] ?? 0}`)
    .join('; ')
}
