/**
 * Boundary: a step of the handler as a place where things can go wrong, with a name that is the same in every run.
 *
 * @module
 */

import type { Answer, Step } from '../wire/codec.ts'
import { EXCHANGE } from '../wire/exchanges.ts'
import type { Facts } from '../wire/facts.ts'
import { MYSQL } from '../wire/mysql.ts'
import { LEASE_CHECK } from '../wire/statement.ts'

/** The n-th step of this kind and label that one process takes. */
export interface BoundaryName {
  readonly kind: Step['kind']
  readonly label: string
  /** From 1. */
  readonly nth: number
}

/** A boundary as one run reached it. */
export interface Boundary extends BoundaryName {
  /** Its position among the steps of its kind in the trace, from 1. */
  readonly position: number
  /** Which connection of its process carried a statement, from 1. */
  readonly connection?: number | undefined
  readonly facts?: Facts | undefined
  /** Undefined until the step is answered. */
  answer?: Answer | undefined
  /** How many deliveries had their final answer when the step was sent. */
  readonly toldBefore: number
  /** How many deliveries had their final answer when the step was answered. */
  toldAfter?: number | undefined
  /** From when on its transaction was known to have found or changed a row. Undefined for an empty poll. */
  busyFrom?: 'before' | 'after' | 'later' | undefined
  /** How many packets of unknown protocols the process had exchanged when the step was sent. */
  readonly unreadBefore?: number | undefined
  /** The same when the step was answered. */
  unreadAfter?: number | undefined
}

/** The steps of one process. */
export interface Trace {
  readonly actor: number
  readonly boundaries: readonly Boundary[]
  /** Where the first fault hit the process. */
  readonly struckAt: Boundary | undefined
}

/** Whether the step belongs to an unknown protocol. It may be a ping, which another run does not have. */
export const isExchange = ({ kind, label }: Pick<Boundary, 'kind' | 'label'>): boolean =>
  kind === 'socket' && label === EXCHANGE

/** Whether the step renews or checks a job's lease. A timer sends it, so a faster run does not have it. */
export const isRenewal = ({ kind, label }: Pick<Boundary, 'kind' | 'label'>): boolean =>
  kind === 'sql' && (label === LEASE_CHECK || /^select \S+\.job_renew$/.test(label))

/** A statement for MySQL as a step of the kind `sql`, for the rules that hold for every database. Others stay unchanged. */
export function asStatement<T extends Pick<Boundary, 'kind' | 'label'>>(step: T): T {
  const isMysql = step.kind === 'socket' && step.label.startsWith(MYSQL)
  return isMysql ? { ...step, kind: 'sql', label: step.label.slice(MYSQL.length) } : step
}

/** The name of a step, without its number. */
export const stepName = ({ kind, label }: Pick<Boundary, 'kind' | 'label'>): string => `${kind}:${label}`

/** `sql:3:insert into orders`. */
export function boundaryText({ kind, position, label }: Pick<Boundary, 'kind' | 'position' | 'label'>): string {
  return kind === 'http' ? `${kind}:${label}` : `${kind}:${position}:${label}`
}

export const sameBoundary = (a: BoundaryName, b: BoundaryName): boolean =>
  a.kind === b.kind && a.label === b.label && a.nth === b.nth
