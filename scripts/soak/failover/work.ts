/** Work: what the processes do for a caller's request. The judge derives the same from the request. Pure. */
import type { Route } from '../history.ts'

/** A row that a transaction of the application has written. */
export interface Mark {
  /** A caller's key, or the reference of a child. */
  readonly key: string
  readonly step: 'order' | 'reserve' | 'book' | 'heard' | 'applied' | 'sale' | 'shipped'
  /** Random, so a step that runs again has another. `heard` and `applied` copy it from the event. 0 for `sale` and `shipped`. */
  readonly n: number
  /** The process. */
  readonly by: string
}

export interface Request {
  readonly key: string
  readonly route: Route
  readonly payload: string
}

export interface Call {
  /** The order's key, and after a slash the name of a child or of the receipt. */
  readonly reference: string
  /** `at-most-once` is a letter. */
  readonly delivery: 'keyed' | 'reconciled' | 'at-most-once'
}

export interface Payment extends Call {
  /** With it, the booking adds the event `PAID`, for which a listener's job makes this call. */
  readonly receipt?: Call
  /** `sleeps` before its call, so a backup has it waiting. `holds` its lease between two steps, so it outlives a server. */
  readonly pace: 'quick' | 'sleeps' | 'holds'
}

/** Its content is the same if the booking runs again. A listener writes a `sale` for it, and the consumer `shipped`. */
export const PAID = 'order.paid.v1'
export interface Paid {
  readonly order: string
  readonly receipt: Call
}

export interface Work {
  /** Of the route or of its job. */
  readonly payment?: Payment
  /** The job starts them without keys. */
  readonly children: readonly Payment[]
}

/** Also the name of the effect, because the ids of the two providers overlap. */
export type ProviderName = 'withKeys' | 'withoutKeys'

/** A provider that knows keys would hide a second call. */
export const providerOf = (delivery: Call['delivery']): ProviderName =>
  delivery === 'keyed' ? 'withKeys' : 'withoutKeys'

export const orderOf = (reference: string): string => reference.replace(/\/.*/, '')

/** Jobs that no caller repeats: a backlog, and jobs that wait. A fail-over touches few of them. */
export const BULK = { prefix: 'bulk', queued: 40, perSecond: 8, waiting: 10, waitsMs: 12_000 } as const

/** As an application that takes its order's id from a random UUID: a repeat of a lost request has another job. */
export const hasRandomId = ({ key, route }: Pick<Request, 'key' | 'route'>): boolean =>
  route === 'job' && Number(key.split('-')[1]) % 7 < 3

export const HOLDS_MS = 2_500
export const SLEEPS_MS = 2_000
/** A call is applied within this time, also on a busy machine. */
export const SETTLE_MS = 5_000

const PACES = ['quick', 'sleeps', 'holds'] as const
const AT_MOST_ONCE_EVERY = 2
const PARENT_EVERY = 5

export function workOf({ key, route, payload }: Request): Work {
  if (route === 'order') return { children: [] }
  const number = Number(key.split('-')[1])
  const asked = payload === 'keyed' ? 'keyed' : 'reconciled'
  const receipt: Call = { reference: `${key}/receipt`, delivery: number % 4 < 2 ? 'at-most-once' : 'keyed' }
  if (route === 'charge') return { payment: { reference: key, delivery: asked, pace: 'quick', receipt }, children: [] }
  const delivery = number % AT_MOST_ONCE_EVERY === 0 ? 'at-most-once' : asked
  const children = (number % PARENT_EVERY === 0 ? (['keyed', 'reconciled'] as const) : []).map(
    (ofChild): Payment => ({ reference: `${key}/${ofChild}`, delivery: ofChild, pace: 'quick' }),
  )
  return { payment: { reference: key, delivery, pace: PACES[number % PACES.length] ?? 'quick', receipt }, children }
}
