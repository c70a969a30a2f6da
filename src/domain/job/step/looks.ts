/**
 * Looks: the calls of the function of `op.waitUntil`, and the pauses between them. ./waits.ts stores the wait and its end.
 *
 * @module
 */

import { inOwnWords } from '../../../shared/error-name.ts'
import { integerOption, refuseUnknownOptions } from '../../../shared/options.ts'
import { type Duration, millisecondsOf } from '../../../shared/time-values.ts'
import { currentWork } from '../../transaction/current-work.ts'
import { type Run, tryStep } from '../output/try-step.ts'

export interface WaitUntilOptions {
  /** The time-out, at most 366 days. A later attempt keeps the first one. */
  readonly timeoutMs: number | Duration
  /** The pause between two looks, milliseconds. Default: a fifth of the time so far, from 250 ms to five minutes. */
  readonly everyMs?: number | Duration | undefined
}

/** The result of a look that does not end the wait. */
export type NotYet = undefined | null | false

export interface Looking extends WaitUntilOptions {
  readonly look: () => unknown
}

const PAUSE = { share: 0.2, minMs: 250, maxMs: 300_000 }

/** By the running look, the jobs that it has found unfinished. */
const awaited = /* @__PURE__ */ new WeakMap<object, string>()

/** @throws {TypeError} */
export function checkLooking({ look, ...options }: Looking): void {
  if (typeof look !== 'function') throw inOwnWords(new TypeError('op.waitUntil takes a name, a function and options'))
  refuseUnknownOptions('op.waitUntil', options, ['timeoutMs', 'everyMs'])
  integerOption('op.waitUntil everyMs', millisecondsOf('op.waitUntil everyMs', options.everyMs), {
    min: 10,
    max: 86_400_000,
    default: 10,
  })
}

export function lookOnce(
  run: Run,
  name: string,
  { look }: Looking,
): Promise<{ value?: unknown; awaits?: string | undefined }> {
  return tryStep(run, name, 'compute', async () => {
    const work = currentWork() as object
    const value = await look()
    // A condition such as `status === 'paid'` must not end the wait with false.
    return value === undefined || value === null || value === false ? { awaits: awaited.get(work) } : { value }
  })
}

export function pauseMs(looking: Looking, leftMs: number): number {
  const timeoutMs = millisecondsOf('op.waitUntil timeoutMs', looking.timeoutMs)
  const everyMs = millisecondsOf('op.waitUntil everyMs', looking.everyMs)
  const grownMs = Math.min(Math.max(Math.round((timeoutMs - leftMs) * PAUSE.share), PAUSE.minMs), PAUSE.maxMs)
  return Math.min(leftMs, everyMs ?? grownMs)
}

/** Lets the console show what the job waits for, if the caller is a look. */
export function noteAwaited(kind: string, count: number, id: string): undefined {
  const work = currentWork()
  const words = count === 1 ? `the job ${id} of ${kind}` : `the last of ${count} jobs of ${kind} (${id} is unfinished)`
  if (work !== undefined) awaited.set(work, words)
}
