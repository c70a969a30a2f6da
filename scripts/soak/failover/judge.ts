/**
 * Judge: compares the final state with the requests, and excuses only what follows from a commit that the database itself has lost. Pure.
 *
 * | Always | Unless |
 * | --- | --- |
 * | each step has one row, and each row's event is published and heard once | |
 * | the consumer applies each event once | its own commit was lost: the broker had its acknowledgement |
 * | an answer names a stored row | that row was lost |
 * | a `keyed` call is made once | it is a child's, and the start of the parent was lost |
 * | another call is made once | its record was lost; in a restore, only if the start of its work was lost too |
 * | no two orders with serial numbers share a charge | |
 * | `compare` names the window's calls of lost work, and no call of finished work | that call was repeated |
 */
import type { Loss } from './cluster.ts'
import { type Fault, REPORTED_LAG_MS } from './faults.ts'
import { type Mark, type Payment, type Request, workOf } from './work.ts'

export interface Replacement extends Fault {
  readonly loss: Loss
  /** Whether a process has warned of commits that were lost here. */
  readonly isReported: boolean
}

/** The result of `compare` for the windows of all restores. */
export interface Compared {
  readonly rows: readonly { readonly reference: string; readonly isNamed: boolean }[]
  /** At that time, before the callers have repeated their lost requests. */
  readonly marks: readonly Mark[]
}

export interface Facts {
  /** Each with the numbers that its answers have named. */
  readonly requests: readonly (Request & { readonly answers: readonly number[] })[]
  readonly replacements: readonly Replacement[]
  readonly marks: readonly Mark[]
  /** The numbers of the events that reached the broker. */
  readonly published: ReadonlySet<number>
  /** How many calls the providers have applied, by reference. */
  readonly calls: ReadonlyMap<string, number>
  /** The charge of each order that was keyed by a sequence. */
  readonly invoices: readonly string[]
  readonly compared: Compared
  /** Otherwise a missing result may still come. */
  readonly isFinished: boolean
}

export function judge(facts: Facts): readonly string[] {
  return [...ofRequests(facts), ...ofEvents(facts), ...ofReports(facts), ...ofRestores(facts)]
}

export function mustBeReported({ kind, lagMs, loss }: Omit<Replacement, 'isReported'>): boolean {
  return kind !== 'restore' && lagMs >= REPORTED_LAG_MS && loss.marks.length > 0
}

function* ofRequests({ requests, replacements, marks, calls, isFinished }: Facts): Iterable<string> {
  const rows = countsOf(marks.map(({ key, step }) => `${step} of ${key}`))
  const known = new Set([...marks, ...replacements.flatMap(({ loss }) => loss.marks)].filter(isOwn).map(({ n }) => n))
  for (const request of requests) {
    const { key, route, answers } = request
    const { payment, children } = workOf(request)
    const payments = payment === undefined ? [] : [payment, ...children]
    const steps = payments.flatMap(({ reference }) => [`reserve of ${reference}`, `book of ${reference}`])
    for (const step of route === 'charge' ? steps : [`order of ${key}`, ...steps]) {
      const count = rows.get(step) ?? 0
      if (count > 1 || (count === 0 && isFinished)) yield `steps: ${step} has ${count} rows`
    }
    for (const n of new Set(answers)) if (!known.has(n)) yield `answers: ${key} got ${n}, which no server has committed`
    for (const one of payments) {
      const count = calls.get(one.reference) ?? 0
      if (count === 0 ? !isFinished : count === 1 || count <= 1 + repeatsOf(request, one, replacements)) continue
      yield `calls: the ${one.delivery} call of ${one.reference} was made ${count} times; ${lossesOf(key, replacements)}`
    }
  }
}

/** How often a call may be repeated. */
function repeatsOf({ key, route }: Request, payment: Payment, replacements: readonly Replacement[]): number {
  const first = route === 'charge' ? 'reserve' : 'order'
  return replacements.filter(({ kind, loss }) => {
    if (!loss.calls.some(({ reference }) => reference === payment.reference)) return false
    const isStartLost = loss.marks.some((mark) => mark.key === key && mark.step === first)
    if (payment.delivery === 'keyed') return payment.reference !== key && isStartLost
    return kind !== 'restore' || isStartLost
  }).length
}

function* ofEvents({ marks, replacements, published, isFinished }: Facts): Iterable<string> {
  const copies = countsOf(marks.map(({ step, n }) => `${step} ${n}`))
  const lost = new Set(replacements.flatMap(({ loss }) => loss.marks).map(({ step, n }) => `${step} ${n}`))
  for (const { key, step, n } of marks.filter(isOwn)) {
    const event = `the event of ${step} of ${key}`
    const [heard = 0, applied = 0] = [copies.get(`heard ${n}`), copies.get(`applied ${n}`)]
    if (heard > 1 || (heard === 0 && isFinished)) yield `listener: ${event} was heard ${heard} times`
    if (applied > 1) yield `consumer: ${event} was applied ${applied} times`
    if (!isFinished) continue
    if (!published.has(n)) yield `relay: ${event} was never published`
    else if (applied === 0 && !lost.has(`applied ${n}`)) yield `consumer: ${event} was never applied`
  }
}

function* ofReports({ replacements }: Facts): Iterable<string> {
  for (const [at, one] of replacements.entries()) {
    if (mustBeReported(one) && !one.isReported) yield `reports: fail-over ${at + 1} lost commits without a warning`
    if (one.loss.isNone && one.isReported) yield `reports: fail-over ${at + 1} lost nothing, but a process warned`
  }
}

function* ofRestores({ invoices, compared: { rows, marks }, calls }: Facts): Iterable<string> {
  for (const [charge, count] of countsOf(invoices))
    if (count > 1) yield `sequences: ${count} orders have the charge ${charge}`
  for (const { reference, isNamed } of rows) {
    const progress = progressOf(reference, marks)
    if (progress === 'lost' && !isNamed) yield `compare: the call of the lost work ${reference} is not named`
    if (progress === 'finished' && isNamed && calls.get(reference) === 1)
      yield `compare: the only call of ${reference} is named as unknown`
  }
}

/** A child is `lost` only with its parent, which would otherwise start it again. */
export function progressOf(reference: string, marks: readonly Mark[]): 'lost' | 'begun' | 'finished' {
  if (marks.some(({ key, step }) => key === reference && step === 'book')) return 'finished'
  return marks.some((mark) => mark.key === reference.split('/')[0] && isOwn(mark)) ? 'begun' : 'lost'
}

/** For the search of a cause. */
function lossesOf(key: string, replacements: readonly Replacement[]): string {
  const losses = replacements.flatMap(({ kind, loss }, at) => {
    const lost = [
      ...loss.marks.filter(isOwn).map((mark) => [mark.key, mark.step]),
      ...loss.calls.map(({ reference }) => [reference, 'call']),
    ].filter(([name]) => name?.split('/')[0] === key)
    return lost.length === 0 ? [] : [`number ${at + 1} (${kind}) lost ${lost.map((one) => one.join(' ')).join(', ')}`]
  })
  return losses.join('; ') || 'nothing of it was lost'
}

/** False for the copy that the listener or the consumer has made. */
export function isOwn({ step }: Mark): boolean {
  return step !== 'heard' && step !== 'applied'
}

export function countsOf(names: readonly string[]): ReadonlyMap<string, number> {
  const counts = new Map<string, number>()
  for (const name of names) counts.set(name, (counts.get(name) ?? 0) + 1)
  return counts
}
