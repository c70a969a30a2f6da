/**
 * Try step: runs the function of a step, and tells the owner's output when it begins and ends.
 *
 * @module
 */

import type { HeldLease } from '../../lease/lease.ts'
import { StepTry } from '../../lease/step-output.ts'
import { runStep } from '../../transaction/current-work.ts'

/** An attempt, whose other steps must not start in the function. */
export interface Run {
  readonly port: { readonly held: HeldLease }
}

export function tryStep<T>(
  run: Run,
  step: string,
  role: StepTry['role'],
  work: () => T,
  signal?: AbortSignal,
): Promise<Awaited<T>> {
  const { held } = run.port
  const tried = new StepTry(held, step, role, signal)
  return during(held, tried, () => runStep(run, work, tried))
}

/** A job cannot emit in a transaction, so only a route needs to know of one. */
export function tryTransaction<T>(held: HeldLease, step: string, work: () => T): T | Promise<Awaited<T>> {
  return held.output?.rowOf === undefined ? work() : during(held, new StepTry(held, step, 'transaction'), work)
}

/** A route writes again what a stored step has written. */
export function withReplay<T>({ output }: HeldLease, name: string | undefined, step: Promise<T>): Promise<T> {
  if (name === undefined || output?.replay === undefined) return step
  return step.then((value) => output.replay?.(name)?.then(() => value) ?? value)
}

async function during<T>(held: HeldLease, tried: StepTry, work: () => T): Promise<Awaited<T>> {
  let hasReturned = false
  held.output?.begins(tried)
  try {
    const value = await work()
    hasReturned = true
    return value
  } finally {
    if (held.output?.drain !== undefined) await held.output.drain()
    held.output?.settled(tried, hasReturned)
    tried.hasSettled = true
  }
}
