/**
 * Finds the windows of a handler in the trace of a run without faults.
 *
 * Two kills are equal if they leave the same state outside the process: a kill before COMMIT leaves the same as a kill
 * before any other statement of that transaction. Equal windows count as found, and share the verdict of one run. Bytes
 * of an unknown protocol may change anything, so kills with such bytes between them are never equal. If the process
 * survives a fault, its own code decides how it continues, so every boundary is a window of its own.
 *
 * @module
 */

import { isDeepStrictEqual } from 'node:util'
import type { RequestDelivery } from '../file/format.ts'
import { type Drill, isRequest } from '../file/validate.ts'
import type { Side } from '../process/link.ts'
import { asStatement, type Boundary, isExchange, isRenewal, type Trace } from './boundary.ts'
import { type Placed, withoutEmptyPolls } from './polls.ts'
import { type BoundaryFault, type Fault, type Injection, type Window, windowName } from './window.ts'

export interface FoundWindow {
  readonly window: Window
  readonly name: string
  /** Name of the equal window that was run instead. */
  readonly equalTo?: string | undefined
}

/** A fault at one of these statements shows nothing that a fault at the next statement would not show. */
const NOTHING = /^(BEGIN|ROLLBACK|set\b|select pg_|show\b|discard\b|listen\b|deallocate\b|savepoint\b|release\b)/
const LOCKING = /^(insert into|update|delete from|merge into)\b|for update$/
/** The most exchanges that get windows, because a client that polls makes any number of them. */
export const EXCHANGES_MAX = 30
const KEY_HEADER = /^idempotency-key$/i
/** A member that may be the scope of the key. The same key of another owner is rightly another operation. */
const OWNER =
  /^(from|(from_?|source_?)?(account|client|company|customer|merchant|org|organization|owner|payer|sender|shop|team|tenant|user|wallet|workspace))(_?id)?$/i

/** The faults that find most mistakes come first, in case the time runs out. */
const ORDER: readonly Fault[] = [
  'kill',
  'at-once',
  'again',
  'other-payload',
  'retention',
  'reorder',
  'during',
  'lost',
  'timeout',
  'pause',
  'reset',
  'serialization',
  'deadlock',
  'restart',
  'broker-restart',
]

export function windowsOf(drill: Drill, trace: readonly Boundary[]): readonly FoundWindow[] {
  const injections = injectionsOf(withoutEmptyPolls(trace, drill.deliveries.length))
  const found = injections.map(({ injection, state }) => ({ window: injection as Window, state }))
  for (const fault of deliveryFaults(drill)) found.push({ window: { fault }, state: undefined })
  found.sort((a, b) => ORDER.indexOf(a.window.fault) - ORDER.indexOf(b.window.fault))
  return withEquals(found)
}

/** Up to this many deliveries every pair is tried; above it only neighbours are. */
const PAIRED_MAX = 5

/** The windows for deliveries that fail without any fault: each one alone, and each one after another. */
export function deliveryWindows({ deliveries }: Drill): readonly FoundWindow[] {
  if (deliveries.length < 2) return []
  const numbers = [...deliveries.keys()]
  const alone = numbers.map((number): Window => ({ fault: 'alone', deliveries: [number] }))
  const paired = numbers.flatMap((first) =>
    numbers
      .filter((second) => second > first && (deliveries.length <= PAIRED_MAX || second === first + 1))
      .map((second): Window => ({ fault: 'behind', deliveries: [first, second] })),
  )
  return [...alone, ...paired].map((window) => ({ window, name: windowName(window) }))
}

/** Second faults for the process that recovered from the first: a new process, or the same one after the fault. */
export function pairsOf(drill: Drill, first: Window, traces: readonly Trace[]): readonly FoundWindow[] {
  return withEquals(
    traces.flatMap(({ actor, boundaries, struckAt }) => {
      const struck = struckAt === undefined ? -1 : boundaries.indexOf(struckAt)
      const later = withoutEmptyPolls(boundaries, drill.deliveries.length).filter(
        ({ boundary }) => boundaries.indexOf(boundary) > struck,
      )
      return injectionsOf(later)
        .filter(({ injection: { fault } }) => fault === 'kill' || fault === 'lost')
        .map(({ injection, state }) => ({
          window: { ...first, second: { ...injection, actor } },
          state: state === undefined ? undefined : `${actor} ${state}`,
        }))
    }),
  )
}

/** Whether a fault of a window is at a step that another run may lack: a renewal, or an exchange, which may be a ping. */
export function dependsOnTiming({ at, second }: Window): boolean {
  return [at, second?.at].some((place) => place !== undefined && (isExchange(place) || isRenewal(place)))
}

function withEquals(found: readonly { window: Window; state: string | undefined }[]): readonly FoundWindow[] {
  const first = new Map<string, string>()
  return found.map(({ window, state }) => {
    const name = windowName(window)
    const equalTo = state === undefined ? undefined : first.get(state)
    // No window relies on the verdict of one that a run may lack.
    if (state !== undefined && equalTo === undefined && !dependsOnTiming(window)) first.set(state, name)
    return equalTo === undefined ? { window, name } : { window, name, equalTo }
  })
}

interface FoundInjection {
  readonly injection: Injection
  /** The outside state that a kill here leaves. Undefined if the process survives the fault. */
  readonly state?: string | undefined
}

function injectionsOf(trace: readonly Placed[]): readonly FoundInjection[] {
  const found: FoundInjection[] = []
  let lasting = 0
  let unreadAtKill: number | undefined
  for (const { boundary, position, busy } of trace) {
    const { kind, label, nth, answer, toldBefore, toldAfter = toldBefore } = boundary
    const { unreadBefore = 0, unreadAfter = unreadBefore } = boundary
    const isUnknown = isExchange(boundary)
    if (isUnknown && nth > EXCHANGES_MAX) continue
    const add = (fault: BoundaryFault, side: Side, state?: string): void => {
      if (side === 'before' && answer?.waited === true) return
      found.push({
        injection: { fault, at: { kind, label, nth, position, side, ...(busy && { busy: busy(side) }) } },
        state,
      })
    }
    const nothing = asStatement(boundary).kind === 'sql' && NOTHING.test(asStatement(boundary).label)
    // After an exchange that was answered last, this kill would repeat the one before it.
    if (!isUnknown || unreadBefore !== unreadAtKill)
      add('kill', 'before', `dead ${lasting} ${toldBefore} ${unreadBefore}`)
    // Most exchanges are handshakes, so they get only the faults that find most mistakes.
    if (isUnknown) add('during', 'before')
    else if (!nothing) {
      add('reset', 'before')
      add('during', 'before')
      add('pause', 'before')
    }
    if (kind === 'sql' && !nothing && (answer?.inTransaction === true || label === 'COMMIT')) {
      add('serialization', 'before')
    }
    if (kind === 'sql' && LOCKING.test(label)) add('deadlock', 'before')
    if (answer === undefined) continue
    if (answer.durable) lasting += 1
    add('kill', 'after', `dead ${lasting} ${toldAfter} ${unreadAfter}`)
    unreadAtKill = isUnknown ? unreadAfter : undefined
    if (!answer.durable) continue
    // A one-way step has no answer that could be lost.
    if (answer.text !== 'sent') add('lost', 'after')
    if (kind === 'http') add('timeout', 'after')
    // A published message must survive the restart, and an unacknowledged one is delivered again.
    if (kind === 'amqp') add('broker-restart', label.startsWith('publish') ? 'after' : 'before')
    if (kind === 'sql') {
      add('restart', 'before')
      add('restart', 'after')
    }
  }
  return found
}

function deliveryFaults(drill: Drill): readonly Fault[] {
  const faults: Fault[] = ['at-once', 'again']
  if (drill.deliveries.length > 1) faults.push('reorder')
  if (drill.expire !== undefined) faults.push('retention')
  if (otherPayloadOf(drill) !== undefined) faults.push('other-payload')
  return faults
}

/** The drill's `otherPayload`, or else its first request with a key, with a changed body. Undefined without either. */
export function otherPayloadOf({ otherPayload, deliveries }: Drill): Drill['otherPayload'] {
  if (otherPayload !== undefined) return otherPayload
  const keyed = deliveries.find((delivery): delivery is RequestDelivery => isRequest(delivery) && hasKey(delivery))
  if (typeof keyed?.body !== 'object') return undefined
  const json: unknown = JSON.parse(JSON.stringify(keyed.body))
  const body = otherThan(json)
  return isDeepStrictEqual(body, json) ? undefined : { ...keyed, body }
}

/** Whether a request has an Idempotency-Key header. */
export function hasKey({ headers = {} }: RequestDelivery): boolean {
  return Object.keys(headers).some((name) => KEY_HEADER.test(name))
}

/** The same JSON with every number and text in it changed, however deep, except for its owner. */
function otherThan(value: unknown, name = ''): unknown {
  if (typeof value !== 'object' && OWNER.test(name)) return value
  if (typeof value === 'number') return value + 1
  if (typeof value === 'string') return `${value}-other`
  if (Array.isArray(value)) return value.map((one) => otherThan(one))
  if (typeof value !== 'object' || value === null) return value
  return Object.fromEntries(Object.entries(value).map(([key, one]): [string, unknown] => [key, otherThan(one, key)]))
}
