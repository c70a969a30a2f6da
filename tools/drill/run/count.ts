/**
 * Count: waits until the effects of a run are final, and counts them.
 *
 * A handler may go on working after its last answer. So a fault can still strike during a count, an effect can still be
 * missing, and a second one can still follow.
 *
 * @module
 */

import { pause } from '../../../src/shared/waiting.ts'
import { stepName } from './boundary.ts'
import { endsEmptyPoll } from './polls.ts'
import { LOOK_MS, type Run } from './run.ts'

type Counts = Readonly<Record<string, number>>

/** The promised effects, by the name of the count. Undefined: at least one, and at most the total of the drill. */
export type Expected = Counts | undefined

const RECOUNT_MS = { first: 50, max: 400 }

/** A process that dies after the last delivery is restarted, once for each fault that a run can have. */
const STARTS_AGAIN_MAX = 2

/** Counts the effects once the processes are quiet. Work that continues after the last answer gets the full settle time. */
export async function countEffects(run: Run, expected: Expected): Promise<Counts> {
  await run.quiet()
  if (!run.ended.every(({ kind }) => kind === 'done' || kind === 'refused')) return steadyCounts(run)
  run.stall.progress()
  let recountMs = RECOUNT_MS.first
  let startsAgain = 0
  let wasMissing = false
  let hasWaitedForFault = false
  let lingeredAfter: string | undefined
  for (;;) {
    const counts = await steadyCounts(run)
    if (isDead(run) && startsAgain < STARTS_AGAIN_MAX) {
      startsAgain += 1
      // As a supervisor would. If the process cannot start, its effects stay missing.
      run.note(0, 'the process is started again')
      await run.current().catch(() => {})
    } else if (isMissing(counts, expected)) {
      if (run.stall.isStalled) return counts
      wasMissing = true
      await pause(recountMs, run.givenUp)
      recountMs = Math.min(2 * recountMs, RECOUNT_MS.max)
    } else if (wasMissing) {
      // The work that made the effect may still be under way.
      wasMissing = false
    } else if (!hasWaitedForFault && !allMet(run)) {
      hasWaitedForFault = true
      // The fault may be armed at a poll that is still to come. Empty polls until then are no stall.
      await run.stall.hold(until(run, () => allMet(run)))
    } else if (lingeredAfter !== upsets(run) && mayRepeat(run)) {
      lingeredAfter = upsets(run)
      await linger(run)
    } else {
      return counts
    }
  }
}

/** Counts while the processes are quiet, and again if a fault has struck in the meantime. */
async function steadyCounts(run: Run): Promise<Counts> {
  for (;;) {
    const before = upsets(run)
    await run.quiet()
    const counting = run.sandbox.counts()
    await counting.catch(() => {})
    if (upsets(run) === before) return counting
  }
}

/** Changes whenever a fault strikes or a process is started. */
const upsets = ({ actors }: Run): string => actors.map(({ tracer }) => tracer.struck).join()

function isMissing(counts: Counts, expected: Expected): boolean {
  if (expected === undefined) return Object.values(counts).every((count) => count === 0)
  return Object.entries(counts).some(([name, count]) => count < (expected[name] ?? 0))
}

const isDead = ({ actors }: Run): boolean => !actors.some(({ process }) => process.alive)

const allMet = ({ actors }: Run): boolean => actors.every(({ process, tracer }) => tracer.met || !process.alive)

const mayRepeat = (run: Run): boolean => run.baseline.background.size > 0 || hadFaultInBackground(run)

/** Whether a fault has hit work that no sender retries. */
function hadFaultInBackground({ actors, drill, baseline }: Run): boolean {
  return actors.some(
    ({ tracer: { struckAt } }) =>
      struckAt !== undefined &&
      ((struckAt.toldAfter ?? struckAt.toldBefore) >= drill.deliveries.length ||
        baseline.background.has(stepName(struckAt))),
  )
}

/** Gives a second effect the time to appear. */
function linger(run: Run): Promise<void> {
  // A process that missed its own success may repeat the work by itself, at the latest when its lease has expired.
  if (hadFaultInBackground(run)) return until(run, () => isDead(run))
  const seen = run.actors.map(({ tracer }) => tracer.boundaries.length)
  const hasPolledInVain = (): boolean =>
    run.actors.some(({ tracer }, index) => tracer.boundaries.slice(seen[index]).some(endsEmptyPoll))
  return until(run, () => isDead(run) || hasPolledInVain())
}

/** Waits for at most the settle time. */
async function until(run: Run, isDone: () => boolean): Promise<void> {
  const endsAt = run.stall.now + run.stall.settleMs
  while (!isDone() && run.stall.now < endsAt && !run.givenUp.aborted) await pause(LOOK_MS)
}
