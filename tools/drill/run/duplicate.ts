/**
 * Duplicate: gives a delivery to a second process while the first one is held at a boundary.
 *
 * @module
 */

import { bounded, pause } from '../../../src/shared/waiting.ts'
import { isMessage } from '../file/validate.ts'
import type { Baseline } from './baseline.ts'
import { stepName } from './boundary.ts'
import { untilSettled } from './retry-delivery.ts'
import { type Actor, LOOK_MS, PING_MS, type Run } from './run.ts'
import type { Window } from './window.ts'

/** A second process that has waited this long for an answer is blocked by the first. */
const BLOCKED_MS = 150
/** A second process that is silent for this long, and answers a ping, is waiting for the first. */
const SILENT_MS = 1_000
/** The longest time that the first process is held for the second. */
const HOLD_MS_MAX = 10_000
/** A second process that takes a step this many more times than usual is polling for the end of the first. */
const POLLS = 3
/** After this many failed attempts a second sender is only waiting for the first process. */
const ROUNDS = 3

/**
 * The delivery, from 0, before which the second process starts. If it started only while the first is held, a slow `start`
 * would outlast the time-outs of the first, and the two would never overlap. A poller's steps have none: a second poller
 * would take their work away.
 */
export function standbyBefore({ fault, at }: Window, baseline: Baseline, deliveries: number): number | undefined {
  if (fault !== 'during' || at === undefined || at.busy !== undefined) return undefined
  const delivery = baseline.toldBefore(at) ?? 0
  return delivery < deliveries ? delivery : undefined
}

/**
 * Sends the delivery that `first` is working on to `second`, as if `first` were believed dead. Resolves when that
 * delivery has settled or is blocked by `first`.
 */
export async function deliverDuplicate(run: Run, first: Actor, second: Actor): Promise<void> {
  const delivery = run.delivering
  if (delivery === undefined) return
  let over = false
  let rounds = 0
  if (!isMessage(delivery)) {
    const onAgain = (): void => {
      rounds += 1
    }
    const settling = untilSettled(run, delivery, second, onAgain).then((ended) => {
      run.ended.push(ended)
      over = true
    })
    void run.awaits(settling)
  } else {
    first.process.gateway.abandonBroker()
    run.note(
      0,
      `the broker cuts off process ${first.number}, which does not know yet, and gives the message to process ${second.number}`,
    )
  }
  const { gateway } = second.process
  const began = performance.now()
  while (!over && second.process.alive && performance.now() - began < HOLD_MS_MAX) {
    const quietMs = performance.now() - Math.max(began, gateway.quietSince)
    if (rounds >= ROUNDS || polls(run, second)) return
    // It waits for an answer that does not come, or it has acknowledged.
    if (quietMs > BLOCKED_MS && (gateway.waiting > 0 || rounds > 1 || isMessage(delivery))) return
    if (quietMs > SILENT_MS && (await bounded(second.process.ping(), PING_MS)).kind === 'done') return
    await pause(LOOK_MS)
  }
}

function polls(run: Run, { tracer: { boundaries } }: Actor): boolean {
  return boundaries.some((boundary) => boundary.nth > run.baseline.times(stepName(boundary)) + POLLS)
}
