/**
 * Judge: compares the final state with the orders, and excuses only what no process could have known after a lost commit. Pure.
 *
 * An order's start is lost if the new server has no trace of its request. The caller's repeat is then a new order to the database.
 *
 * | Always | Unless |
 * | --- | --- |
 * | each step has one row, and each row's event is published and heard once | the order waits at an `unknown` call |
 * | a booked order has one sale, and the listener has heard no other events | |
 * | the consumer applies each event once | its own commit was lost: the broker had its acknowledgement |
 * | the consumer ships an order at most once | the order's start was lost |
 * | an answer names a stored row | that row was lost |
 * | the `keyed` call of an order with a stable id is made once | |
 * | another call is made once, also by a child or a listener's job | a restore has lost it with the order's start |
 * | no job ends `unknown` | commits were lost while its order was under way |
 * | at most 1.2 jobs need a person for each that ran in a lost window | the run has a restore |
 */
import type { Loss } from './cluster.ts'
import { type Fault, REPORTED_LAG_MS } from './faults.ts'
import { BULK, type Call, hasRandomId, type Mark, orderOf, type Request, workOf } from './work.ts'

const PRICE_MAX = 1.2

export interface Replacement extends Fault {
  readonly loss: Loss
  /** Whether a process has warned that commits were lost here. A loss that is only possible does not count. */
  readonly isReported: boolean
}

export interface Order extends Request {
  /** The numbers that its answers have named. */
  readonly answers: readonly number[]
  /** From how many replacements the processes had recovered when it was first asked for. */
  readonly after: number
}

export interface Facts {
  readonly orders: readonly Order[]
  readonly replacements: readonly Replacement[]
  readonly marks: readonly Mark[]
  /** The numbers of the events that reached the broker. */
  readonly published: ReadonlySet<number>
  /** How many calls the providers have applied, by reference. */
  readonly calls: ReadonlyMap<string, number>
  /** The calls at which a job has ended `unknown`, by reference: how many replacements came before that. */
  readonly unknown: ReadonlyMap<string, number>
  /** Otherwise a missing result may still come. */
  readonly isFinished: boolean
}

export function judge(facts: Facts): readonly string[] {
  return [
    ...ofSteps(facts),
    ...ofCalls(facts),
    ...ofBulk(facts),
    ...ofUnknown(facts),
    ...ofPrice(facts),
    ...ofEvents(facts),
    ...ofReports(facts),
  ]
}

export function mustBeReported({ kind, lagMs, loss }: Omit<Replacement, 'isReported'>): boolean {
  return kind === 'restore' || (lagMs >= REPORTED_LAG_MS && loss.marks.length > 0)
}

function* ofSteps({ orders, replacements, marks, unknown, isFinished }: Facts): Iterable<string> {
  const rows = countsOf(marks.map(({ key, step }) => `${step} of ${key}`))
  const known = new Set([...marks, ...replacements.flatMap(({ loss }) => loss.marks)].filter(isOwn).map(({ n }) => n))
  for (const order of orders) {
    const { key, route, answers } = order
    const { payment, children } = workOf(order)
    const steps = route === 'charge' ? [] : [`order of ${key}`]
    for (const { reference } of payment === undefined ? [] : [payment, ...children]) {
      steps.push(`reserve of ${reference}`, ...(unknown.has(reference) ? [] : [`book of ${reference}`]))
    }
    for (const step of steps) {
      const count = rows.get(step) ?? 0
      if (count > 1 || (count === 0 && isFinished)) yield `steps: ${step} has ${count} rows`
    }
    for (const n of new Set(answers)) if (!known.has(n)) yield `answers: ${key} got ${n}, which no server has committed`
    const [booked = 0, sales = 0, shipped = 0] = ['book', 'sale', 'shipped'].map((one) => rows.get(`${one} of ${key}`))
    if (sales > booked || (sales < booked && isFinished))
      yield `sales: ${key} has ${booked} bookings and ${sales} sales; ${lossesOf(key, replacements)}`
    if (shipped > 1 && shipped > 1 + lostStarts(order, replacements).length)
      yield `shipments: ${key} was shipped ${shipped} times; ${lossesOf(key, replacements)}`
  }
}

function* ofCalls({ orders, replacements, calls, unknown, isFinished }: Facts): Iterable<string> {
  for (const order of orders) {
    const { payment, children } = workOf(order)
    if (payment === undefined) continue
    for (const call of [payment, ...children, ...(payment.receipt === undefined ? [] : [payment.receipt])]) {
      const { reference, delivery } = call
      const count = calls.get(reference) ?? 0
      const mayLack = !isFinished || unknown.has(reference) || (call === payment.receipt && unknown.has(order.key))
      if (count === 0 ? mayLack : count === 1 || count <= 1 + repeatsOf(order, call, replacements)) continue
      yield `calls: the ${delivery} call of ${reference} was made ${count} times; ${lossesOf(order.key, replacements)}`
    }
  }
}

function* ofBulk({ calls }: Facts): Iterable<string> {
  for (const [reference, count] of calls)
    if (reference.startsWith(BULK.prefix) && count > 1) yield `calls: the letter ${reference} was sent ${count} times`
}

/** How often a call may be repeated. Only the provider key of an order's own call follows from the caller's key. */
function repeatsOf(order: Order, { reference, delivery }: Call, replacements: readonly Replacement[]): number {
  if (delivery === 'keyed' && reference === order.key && !hasRandomId(order)) return 0
  // A process remembers what it has run, unless a restore has ended it.
  const forgotten = replacements.filter(({ kind }) => kind === 'restore')
  return lostStarts(order, forgotten).filter(({ calls }) => calls.some((one) => one.reference === reference)).length
}

/** A route's operation is stored before its first row. */
function lostStarts({ key, route }: Order, replacements: readonly Replacement[]): readonly Loss[] {
  const isStartLost = ({ marks, calls, operations }: Loss) =>
    route === 'charge'
      ? calls.some(({ reference, operationId }) => reference === key && operations.includes(operationId))
      : marks.some((mark) => mark.key === key && mark.step === 'order')
  return replacements.map(({ loss }) => loss).filter(isStartLost)
}

function* ofUnknown({ orders, replacements, unknown }: Facts): Iterable<string> {
  for (const [reference, before] of unknown) {
    const after = orders.find(({ key }) => key === orderOf(reference))?.after ?? 0
    if (replacements.slice(after, before).every(({ loss }) => loss.isNone))
      yield `unknown: the job of ${reference} needs a person after number ${before}, although nothing was lost`
  }
}

export function jobsRunIn(replacements: readonly Pick<Replacement, 'loss'>[]): number {
  return replacements.reduce((sum, { loss }) => sum + (loss.isNone ? 0 : loss.jobsRun), 0)
}

function* ofPrice({ replacements, unknown }: Facts): Iterable<string> {
  const run = jobsRunIn(replacements)
  if (run > 0 && unknown.size > PRICE_MAX * run && replacements.every(({ kind }) => kind !== 'restore'))
    yield `price: ${unknown.size} jobs need a person, but only ${run} ran in the lost windows`
}

function* ofEvents({ marks, replacements, published, isFinished }: Facts): Iterable<string> {
  const copies = countsOf(marks.map(({ step, n }) => `${step} ${n}`))
  const lost = new Set(replacements.flatMap(({ loss }) => loss.marks).map(({ step, n }) => `${step} ${n}`))
  const own = new Set(marks.filter(isOwn).map(({ n }) => n))
  for (const { key, step, n } of marks) {
    if (step === 'heard' && !own.has(n)) yield `listener: an event of ${key} was heard, which the database has lost`
  }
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

/** For the search of a cause. */
function lossesOf(key: string, replacements: readonly Replacement[]): string {
  const losses = replacements.flatMap(({ kind, lagMs, isReported, loss }, at) => {
    const lost = [
      ...loss.marks.filter(({ step }) => step !== 'heard' && step !== 'applied').map((mark) => [mark.key, mark.step]),
      ...loss.calls.map(({ reference }) => [reference, 'call']),
    ].filter(([name = '']) => orderOf(name) === key)
    const fault = `number ${at + 1} (${kind}, ${lagMs} ms, ${isReported ? 'reported' : 'not reported'})`
    return lost.length === 0 ? [] : [`${fault} lost ${lost.map((one) => one.join(' ')).join(', ')}`]
  })
  return losses.join('; ') || 'nothing of it was lost'
}

/** False for the rows that listeners and the consumer write. */
export function isOwn({ step }: Mark): boolean {
  return step === 'order' || step === 'reserve' || step === 'book'
}

export function countsOf(names: readonly string[]): ReadonlyMap<string, number> {
  const counts = new Map<string, number>()
  for (const name of names) counts.set(name, (counts.get(name) ?? 0) + 1)
  return counts
}
