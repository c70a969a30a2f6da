/**
 * Open payment: a call that has succeeded may only have opened a payment, which the customer can still abandon. Pure.
 *
 * @module
 */

import type { StepRecord } from '../../../contracts/store/job/job-store.ts'
import { WAIT_VERSION, type Wait } from '../../../contracts/store/job/signal.ts'
import { ENCRYPTED } from '../../../contracts/store/job/step-formats.ts'
import { withoutNumber } from '../../../domain/job/step/round-names.ts'
import { paymentObjectOf, paymentStateOf } from '../../../domain/payment/state.ts'
import { providerIdIn } from '../../../domain/stored/call-hashes.ts'
import { endName, isEndOfWait } from '../../../domain/stored/wait-names.ts'

/** The operation that has made the calls. */
export interface Payer {
  readonly steps: ReadonlyMap<string, StepRecord>
  /** The wait that has not ended yet. */
  readonly wait: Wait | undefined
  readonly isFinished: boolean
  readonly hasSucceeded: boolean
  /** The signals that `whenUnused` of its kind declares to be payments. */
  readonly paymentSignals: readonly string[]
  /** The ids of the payments that it has got as signals. */
  readonly used: readonly string[]
  /** The ids of its payments that went to a refund job. */
  readonly unused: readonly string[]
}

/** A call with the direction `in` that is done, with its result as JSON. */
export interface Taking {
  readonly step: StepRecord
  readonly text: string
}

export interface Payments {
  /** By the name of each call that has only opened a payment: the id under which that was delivered, if it was. */
  readonly opened: ReadonlyMap<string, string | undefined>
  /** The delivered payments that no call has opened. */
  readonly others: readonly string[]
}

/** @param takings - In the order of their steps. */
export function paymentsOf(takings: readonly Taking[], payer: Payer): Payments {
  const ownIds = takings.map(({ text }) => providerIdIn(text))
  const delivered = new Set([...payer.used, ...payer.unused])
  const others = delivered.difference(new Set(ownIds))
  const opened = new Map<string, string | undefined>()
  for (const [at, taking] of takings.entries()) {
    if (!hasOnlyOpened(taking, takings[at + 1]?.step.position ?? Infinity, payer)) continue
    const id = ownIds[at] ?? ''
    // A payment page has one id, and its payment another. Two ids of one type are two payments.
    const paidAs = delivered.has(id) ? id : [...others].find((other) => !haveOneType(id, other))
    others.delete(paidAs ?? '')
    opened.set(taking.step.name, paidAs)
  }
  return { opened, others: [...others] }
}

/** The row of a wait or of its time-out. */
export function isOfWait(step: StepRecord | undefined): boolean {
  return step !== undefined && step.resultVersion % ENCRYPTED === WAIT_VERSION % ENCRYPTED
}

/** @param nextAt - The position of the next call that takes money. */
function hasOnlyOpened({ step, text }: Taking, nextAt: number, payer: Payer): boolean {
  const isUnpaid = paymentStateOf(JSON.parse(text))?.isUnpaid
  if (isUnpaid !== undefined) return isUnpaid
  // A call that may be repeated cannot be a charge.
  if (step.effect?.delivery === 'at-least-once') return true
  const { steps, paymentSignals, hasSucceeded, used } = payer
  const waits = [...steps.values()].filter((one) => isOfWait(one) && !isEndOfWait(one))
  if (paymentSignals.length === 0) {
    const awaitsNews = waits.some(({ name, position }) => position > step.position && !isSleep(name, payer))
    return awaitsNews && !hasSucceeded && paymentObjectOf(providerIdIn(text) ?? '') !== undefined
  }
  if (hasSucceeded && used.length === 0) return false
  const places = waits.flatMap(({ name, position }) => (paymentSignals.includes(withoutNumber(name)) ? position : []))
  // Without such a wait, the job has not come that far.
  return places.length === 0 ? nextAt === Infinity : places.some((at) => at > step.position && at < nextAt)
}

function isSleep(name: string, { steps, wait }: Payer): boolean {
  if (wait?.name === name) return wait.for === 'time' && wait.looks !== true
  return isOfWait(steps.get(endName({ name, for: 'time' })))
}

function haveOneType(one: string, other: string): boolean {
  const type = /^[a-z]+_/i.exec(one)?.[0]
  return type !== undefined && other.startsWith(type)
}
