/**
 * Count: waits until the effects of a run are final, and counts them.
 *
 * @module
 */

import { pause } from '../../../shared/waiting.ts'
import type { Run } from './run.ts'

/** The promised effects, by the name of the count. Undefined: at least one, and at most the total of the drill. */
export type Expected = Readonly<Record<string, number>> | undefined

const LOOK_MS = { first: 50, max: 400 }

/** A process that dies after the last delivery is restarted, once for each fault that a run can have. */
const STARTS_AGAIN_MAX = 2

/** Counts the effects once the processes are quiet. Work that continues after the last answer gets the full settle time. */
export async function countEffects(run: Run, expected: Expected): Promise<Readonly<Record<string, number>>> {
  await run.quiet()
  const allDone = run.ended.every(({ kind }) => kind === 'done')
  if (allDone) run.stall.progress()
  let lookMs = LOOK_MS.first
  let startsAgain = 0
  let hasLingered = !allDone
  for (let rounds = 0; ; rounds += 1) {
    if (allDone && isDead(run) && startsAgain < STARTS_AGAIN_MAX) {
      startsAgain += 1
      hasLingered = false
      // As a supervisor would. If the process cannot start, its effects stay missing.
      run.note(0, 'the process is started again')
      await run.current().catch(() => {})
    }
    const counts = await run.sandbox.counts()
    const missing =
      expected === undefined
        ? Object.values(counts).every((count) => count === 0)
        : Object.entries(counts).some(([name, count]) => count < (expected[name] ?? 0))
    if (missing && allDone && !run.stall.isStalled) {
      await pause(lookMs, run.givenUp)
      lookMs = Math.min(2 * lookMs, LOOK_MS.max)
      continue
    }
    if (missing) return counts
    if (!hasLingered && hadFaultAfterAnswers(run)) {
      // A process that missed its own success may repeat the work by itself, such as a relay that polls every second.
      hasLingered = true
      await pause(run.stall.settleMs, run.givenUp)
      continue
    }
    if (rounds === 0) return counts
    await run.quiet()
    if (hasLingered || !hadFaultAfterAnswers(run)) return run.sandbox.counts()
  }
}

const isDead = ({ actors }: Run): boolean => !actors.some(({ process }) => process.alive)

/** Whether a fault came after the last answer, so that no sender retries. */
function hadFaultAfterAnswers(run: Run): boolean {
  const answered = run.actors.map(({ tracer: { struckAt } }) => struckAt?.toldAfter ?? struckAt?.toldBefore ?? 0)
  return isDead(run) || Math.max(...answered) >= run.drill.deliveries.length
}
