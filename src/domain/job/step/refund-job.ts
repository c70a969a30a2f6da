/**
 * Refund job: how `whenUnused` and the `undo` of an effect reach the job of a refund kind (../../payment/refund-kind.ts).
 *
 * @module
 */

import { inOwnWords } from '../../../shared/error-name.ts'
import type { RefundKind } from '../../effect/undo-options.ts'
import { type ScopeInput, scopeParts } from '../../operation/identity.ts'
import type { FIXED, OwnRefundOptions } from '../../payment/refund-kind.ts'
import { type Paid, UNDONE_CALL, UNUSED_PAYMENT } from '../../payment/refund-signals.ts'
import type { Cause } from '../../transaction/links.ts'
import { type LiveKindOptions } from '../define-options.ts'
import { definedKind, type KeyedKind, type LiveKind, PARENT } from '../kind.ts'
import { checkName } from '../naming/step-name.ts'
import type { LeaseSettings, Payer, Refunds } from '../options.ts'
import { isClosedByOperator } from '../start/start.ts'
import type { SignalAnswer } from './signal-value-and-answers.ts'

export interface FailedRefunds<Payment> {
  /**
   * Reports that a refund which the provider had accepted has failed, as when a bank returns it. The refund is listed for a person,
   * and no longer counts in the answer about its order's money. Inside a guarded transaction it commits with that transaction.
   *
   * @param refundId - The `id` in the result of the job's call.
   * @throws {Error} The payment's job has stored no such call. Let the provider repeat its webhook.
   */
  failed(payment: Payment, refundId: string | number): Promise<void>
}

/** The options of `once.define`, without those that are the same for every refund kind. */
export interface RefundOptions<Tx, Payment, Result>
  extends Omit<LiveKindOptions<Tx, Payment, Result>, (typeof FIXED)[number] | 'retentionMs'>,
    OwnRefundOptions {}

/** A kind from `once.defineRefund`. Later releases add members. */
export interface LiveRefundKind<Tx, Payload, Result> extends KeyedKind<Tx, Payload, Result>, FailedRefunds<Payload> {
  readonly isRefund: true
}

/** Checks the option `whenUnused`. @throws {TypeError} */
export function refundsBySignal(
  given: Readonly<Record<string, RefundKind>>,
  payer: LeaseSettings,
  store: object | undefined,
): ReadonlyMap<string, Refunds> {
  const where = 'once.define: whenUnused'
  if (typeof given !== 'object' || given === null || Array.isArray(given) || 'startIn' in given)
    throw new TypeError(`${where} takes kinds by the names of their signals, as in { paid: refund }`)
  for (const name of Object.keys(given)) checkName(name, `${where}: a signal's name`)
  return new Map(Object.entries(given).map(([name, kind]) => [name, refundsThrough(where, kind, payer, store)]))
}

/**
 * @param payer - The settings of the operation that takes the payment.
 * @throws {TypeError} The kind could refund twice, or not at all.
 */
export function refundsThrough(
  where: string,
  given: RefundKind,
  payer: LeaseSettings,
  store: object | undefined,
): Refunds {
  if (given?.isRefund !== true) throw inOwnWords(new TypeError(`${where} takes kinds from once.defineRefund()`))
  const { name, settings, store: ownStore } = definedKind(given, `${where} takes kinds`)
  const need = ownStore === store ? needOf(settings, payer) : 'the same store'
  if (need !== undefined) throw inOwnWords(new TypeError(`${where}: the kind ${name} needs ${need}`))
  const kind = given as RefundKind & LiveKind<unknown, unknown, unknown>
  const jobOf = (id: string, scope: ScopeInput) =>
    kind.job(settings.naming?.hasTenants ? { id, tenant: tenantOf(scopeParts(scope), payer) } : { id })
  const send = async (signal: string, value: Paid, { scope }: Payer, tx?: unknown) => {
    const job = jobOf(value.id, scope)
    return await (tx === undefined ? kind.signal(job, signal, value) : kind.signalIn(tx, job, signal, value))
  }
  const startAndSend: typeof send = async (signal, value, from, tx) => {
    const job = { ...jobOf(value.id, from.scope), [PARENT]: from.tie }
    await (tx === undefined ? kind.start(job) : kind.startIn(tx, job)).catch((error: unknown) => {
      if (!isClosedByOperator(error)) throw error
    })
    return await send(signal, value, from, tx)
  }
  return {
    kind: name,
    async undo(id, from, paid, moved) {
      const answer = await startAndSend(UNDONE_CALL, { id, ...(paid && { paid }), ...(moved && { moved }) }, from)
      // A job that has ended after a look has answered this signal in advance, but not the other one.
      const isAnswered = answer === 'other' || answer === 'erased'
      return isTaken(moved === 'in' && isAnswered ? await send(UNUSED_PAYMENT, { id }, from) : answer)
    },
    handOver: (id, from, tx) => startAndSend(UNUSED_PAYMENT, { id }, from, tx).then(isTaken),
    handOverIfStarted: (id, from, tx) => send(UNUSED_PAYMENT, { id }, from, tx).then(isTaken),
  }
}

function isTaken(answer: SignalAnswer): boolean {
  return answer !== 'ended' && answer !== 'succeeded' && answer !== 'notFound'
}

/** A payer that starts the refund itself. */
export function payerOf(run: { readonly op: { id: string; scope: ScopeInput }; cause(): Cause }): Payer {
  return { scope: run.op.scope, tie: { parent: run.op.id, payer: run.cause() } }
}

function needOf(refund: LeaseSettings, payer: LeaseSettings): string | undefined {
  if (refund.retentionMs <= payer.retentionMs)
    return `a retentionMs above ${payer.retentionMs}, or a late webhook would refund again`
  if (payer.encryption !== undefined && refund.encryption === undefined) return 'encryption too'
  const { naming } = payer
  // Without `key` and `scope`, each job may have a scope of its own.
  if (naming === undefined || (naming.options.key === undefined && !naming.hasTenants)) return undefined
  if (naming.hasTenants === refund.naming?.hasTenants) return undefined
  return naming.hasTenants
    ? 'perTenant: true, because two tenants may have the same id'
    : 'to drop perTenant, because this kind has no tenant'
}

/** The result of the payer's function `scope` or `exactScope`. Any other scope begins with its tenant. */
function tenantOf(parts: readonly string[], { kind, naming }: LeaseSettings): string | readonly string[] | undefined {
  if (typeof naming?.options.exactScope === 'function' && parts.length > 1) return parts
  const isOfAdd = naming?.options.scope !== undefined && parts.at(-1) === kind
  return isOfAdd && parts.length > 2 ? parts.slice(0, -1) : parts[0]
}
