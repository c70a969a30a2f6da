/**
 * The query of `once.admin.find`, and its answer.
 *
 * @module
 */

import type { InboxPlace, OperationRow, OutboxPlace, Position } from '../../contracts/store/admin/finder.ts'
import type { StepState } from '../../contracts/store/job/step-state.ts'
import { identify, type ScopeInput, scopeParts } from '../../domain/operation/identity.ts'
import { describe, integerOption, refuseUnknownOptions } from '../../shared/options.ts'
import type { MoneyCall, OrderMoney } from '../order-money.ts'
import { type Period, periodOf } from '../period.ts'
import { isName, UUID } from '../reference.ts'

/** A `scope` may be only the first parts of the stored one, such as the tenant without the route. */
export type FindQuery =
  /**
   * An order's `facts.reference`, the provider's id of a charge, a provider's key, an id, an `op_` reference, a message id, the id of
   * a quarantine entry, or a key without its tenant.
   */
  | string
  | { readonly scope?: ScopeInput | undefined; readonly key: string }
  | { readonly providerKey: string }
  /** An order's `facts.reference`, or the provider's id of a charge, within one tenant. */
  | { readonly scope: ScopeInput; readonly reference: string }
  | CustomerQuery

/** The operations of one customer, newest first. A database from before 0.8.0 needs `migrate({ index: 'scope' })`, or has only recent ones with a call. */
export interface CustomerQuery extends Partial<Record<keyof Period, number | undefined>> {
  readonly scope: ScopeInput
  /** Most hits. Default 100; 1 to 1_000. */
  readonly limit?: number | undefined
  /** `after` of the page before. */
  readonly after?: string | undefined
}

/** An operation or a message, without its payload and results. */
export interface Hit {
  readonly type: 'operation' | 'message'
  /** For `show` and `timeline`. */
  readonly id: string
  /** The kind of job, the last part of the scope, the topic or the consumer. */
  readonly name: string
  /** Of a message in several places, the most urgent. `removed`: only the audit log still names it. */
  readonly state: OperationRow['state'] | Exclude<OutboxPlace | InboxPlace, 'unsendable'> | 'removed'
  /** When it was first stored, if the store knows. */
  readonly atMs?: number | undefined
  /** Of an operation: JSON text. */
  readonly scope?: string | undefined
  /** The calls that have `facts`, oldest first, as far as the role and the keys of this process can read them. */
  readonly calls?: readonly HitCall[] | undefined
  /** Of the orders of its calls. An operation without calls has those of its jobs. */
  readonly money?: readonly OrderMoney[] | undefined
}

export interface HitCall {
  readonly effect: string
  readonly state: StepState
  /** Of the last attempt. */
  readonly atMs: number
  readonly reference?: string | undefined
  /** A decimal, such as `12.50`. */
  readonly amount?: string | undefined
  readonly currency?: string | undefined
  /** Of a call with money. It differs from `state` if a proof has come after a refusal. */
  readonly result?: MoneyCall['result'] | undefined
  /** It is a payment that took effect, and so did another one of this name and reference in the tenant. */
  readonly isRepeated: boolean
}

export interface Hits {
  /** Newest first. */
  readonly hits: readonly Hit[]
  /** A sentence that says what the hits mean. */
  readonly summary: string
  /** Sentences that name what could not be searched. If it is empty, nothing else matches. */
  readonly unsearched: readonly string[]
  /** On the first page of a customer: the orders of later pages that were paid more than once. */
  readonly money?: readonly OrderMoney[] | undefined
  /** Set if a customer has more operations in the period. */
  readonly after?: string | undefined
}

export type Question =
  | { readonly by: 'text' | 'providerKey'; readonly text: string }
  | { readonly by: 'order'; readonly tenant: readonly string[]; readonly reference: string }
  | { readonly by: 'key'; readonly tenant: readonly string[]; readonly key: string }
  | {
      readonly by: 'customer'
      readonly tenant: readonly string[]
      readonly period: Period
      readonly limit: number
      readonly after: Position | undefined
    }

export const HITS_DEFAULT = 100
const TEXT_CHARS_MAX = 4_096
const WHERE = 'once.admin.find'

export function questionOf(query: FindQuery): Question {
  if (typeof query === 'string') {
    if (query.length <= TEXT_CHARS_MAX && isName(WHERE, query.trim())) return { by: 'text', text: query.trim() }
    throw new TypeError(`${WHERE} takes a text of 1 to ${TEXT_CHARS_MAX} characters, without U+0000`)
  }
  if (typeof query !== 'object' || query === null) {
    throw new TypeError(
      `${WHERE} takes a text, { scope, key }, { scope, reference }, { providerKey } or { scope }, got ${describe(query)}`,
    )
  }
  if ('providerKey' in query) {
    refuseUnknownOptions(WHERE, query, ['providerKey'])
    return { by: 'providerKey', text: isName(`${WHERE} providerKey`, query.providerKey) ? query.providerKey : '' }
  }
  if ('reference' in query) {
    refuseUnknownOptions(WHERE, query, ['scope', 'reference'])
    const reference = isName(`${WHERE} reference`, query.reference) ? query.reference : ''
    return { by: 'order', tenant: scopeParts(query.scope), reference }
  }
  if ('key' in query) {
    refuseUnknownOptions(WHERE, query, ['scope', 'key'])
    // Throws for a key that no operation can have.
    identify('any', query.key)
    return { by: 'key', tenant: query.scope === undefined ? [] : scopeParts(query.scope), key: query.key }
  }
  refuseUnknownOptions(WHERE, query, ['scope', 'fromMs', 'toMs', 'limit', 'after'])
  return {
    by: 'customer',
    tenant: scopeParts(query.scope),
    period: periodOf(WHERE, query),
    limit: integerOption('limit', query.limit, { min: 1, max: 1_000, default: HITS_DEFAULT }),
    after: query.after === undefined ? undefined : positionOf(query.after),
  }
}

export const afterOf = ({ atMicros, id }: OperationRow): string => `${atMicros}_${id}`

function positionOf(after: string): Position {
  const [, atMicros, id = ''] = /^(\d{1,16})_(.*)$/.exec(after) ?? []
  if (!UUID.test(id)) throw new TypeError(`${WHERE} after takes the member after of the page before`)
  return { atMicros: Number(atMicros), id }
}
