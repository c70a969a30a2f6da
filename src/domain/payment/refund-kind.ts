/**
 * Refund kind: `once.defineRefund`. The payment's id is the key of its job, so the sender of a payment, a rejection and the
 * application's `add` all reach one job, in any process.
 *
 * @module
 */

import type { Attempt } from '../../contracts/store/operation/operation-store.ts'
import { inOwnWords } from '../../shared/error-name.ts'
import { boolean, duration, OptionTable } from '../../shared/option-table.ts'
import type { Duration } from '../../shared/time-values.ts'
import { identify, type ScopeInput, scopeParts } from '../operation/identity.ts'
import { RETENTION_MAX_MS } from '../retention/bounds.ts'

export interface OwnRefundOptions {
  /**
   * Each tenant has its own payment ids. The payload is then `{ id, tenant }`. Default false.
   *
   * @remarks
   * Without it, ids must be unique among all tenants. `tenant` is the result of the paying kind's `scope` or `exactScope`, and a list if
   * that has several parts. For a route, `once.run` or a job of `start`, it is the first part of their scope. The handler gets it as the
   * first start has spelled it, so compare `String(tenant)`.
   */
  readonly perTenant?: boolean | undefined
  /** How long a payment is known to be refunded, milliseconds. Default 365 days; 1 to 10 years. */
  readonly retentionMs?: number | Duration | undefined
}

/** Options of `once.define` that a refund kind does not take. */
export const FIXED = [
  'key',
  'scope',
  'exactScope',
  'schema',
  'ignoreMembers',
  'whenRefused',
  'whenExhausted',
  'whenUnused',
] as const

/** The payload of a refund job. */
export type Payment<PerTenant = false, Tenant = string> = PerTenant extends true
  ? { readonly id: string; readonly tenant: Tenant }
  : { readonly id: string }

interface Named {
  readonly scope: ScopeInput
  readonly key: string
}

/** How a kind derives the scope and key of a job. */
interface Naming {
  readonly hasTenants: boolean
  ofPayload(payload: unknown): Named
}

export const REFUND_OPTIONS: OptionTable<OwnRefundOptions> = /* @__PURE__ */ new OptionTable(() => ({
  perTenant: boolean(false),
  retentionMs: duration(1, RETENTION_MAX_MS, 365 * 86_400_000),
}))

/** The options of `once.define` for a refund kind. A refused refund is still owed, so it parks its job. @throws {TypeError} */
export function kindOptionsOfRefund(options: OwnRefundOptions): object {
  const { perTenant, retentionMs, ...others } = options ?? {}
  const own = REFUND_OPTIONS.read('once.defineRefund', { perTenant, retentionMs })
  const fixed = FIXED.find((name) => name in others)
  if (fixed === 'whenExhausted')
    throw new TypeError(
      'once.defineRefund takes no whenExhausted: a refund that fails is still owed, so its job is parked',
    )
  if (fixed !== undefined)
    throw new TypeError(`once.defineRefund takes no ${fixed}: its payload is { id }, or with perTenant { id, tenant }`)
  return {
    ...others,
    key: ({ id }: Payment) => id,
    scope: own.perTenant ? ({ tenant }: Payment<true>) => tenant : undefined,
    retentionMs: own.retentionMs,
    whenRefused: 'park',
  }
}

/**
 * A start under another scope or key, or a further run of `latest`, would refund the payment a second time. Another payload would
 * make the later starts for this payment fail.
 */
export function refuseSecondRefund(
  kind: string,
  naming: Naming,
  job: Named & { readonly payload: unknown },
  isLatest: boolean,
): void {
  const own = naming.ofPayload(job.payload)
  const payment = job.payload as Payment
  const isPayment = typeof payment.id === 'string' && Object.keys(payment).length === (naming.hasTenants ? 2 : 1)
  if (isPayment && !isLatest && identify(own.scope, own.key).id === identify(job.scope, job.key).id) return
  const call = naming.hasTenants ? 'add({ id, tenant })' : 'add({ id })'
  throw inOwnWords(
    new TypeError(`the kind ${kind} has one job for each payment; start it with only ${call}, id as text`),
  )
}

/** The tenants `7`, `'7'` and `['7']` have one scope, so the attempt also repeats a job that was stored with another of them. */
export function forEachSpelling(payload: unknown, attemptWith: (payload: unknown) => Attempt): Attempt {
  const { id, tenant } = payload as Payment<true, ScopeInput>
  const attempt = attemptWith(payload)
  const sameAs = () => spellingsOf(scopeParts(tenant)).map((one) => attemptWith({ id, tenant: one }).fingerprint)
  const fingerprint = { ...attempt.fingerprint, sameAs }
  return { ...attempt, fingerprint }
}

function spellingsOf(parts: readonly string[]): unknown[] {
  let lists: unknown[][] = [[]]
  for (const part of parts) {
    const forms = Number.isSafeInteger(Number(part)) ? [part, Number(part)] : [part]
    lists = lists.flatMap((list) => forms.map((form) => [...list, form]))
  }
  return parts.length === 1 ? [...lists, ...lists.flat()] : lists
}
