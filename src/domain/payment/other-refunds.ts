/**
 * Other refunds: those that a job with `whenUnused` makes without the kinds named there.
 *
 * The sender of a late payment cannot see them, and would start a second refund. So they are refused until the job has read its
 * payments. After that, ../job/owner/unused-payments.ts takes them into account.
 *
 * @module
 */

import { inOwnWords } from '../../shared/error-name.ts'
import type { Movement } from './direction.ts'
import { paymentIdIn } from './refund-signals.ts'

interface Refunds {
  readonly kind: string
}

interface Step {
  readonly name: string
  readonly movement: Movement
  /** Its `undo`. */
  readonly refunds?: Refunds | undefined
  readonly result?: unknown
}

/** The parts of ../job/step/op-run.ts that the checks need. */
export interface PayingRun {
  readonly settings: { readonly refunds?: ReadonlyMap<string, Refunds> | undefined }
  readonly finished: { readonly ended: readonly Step[] }
  readonly isHalted: boolean
  readonly unreadPayments: Set<string> | undefined
}

/** Call it before the call is sent. @throws {TypeError} */
export function checkOtherRefund({ settings, unreadPayments }: PayingRun, { name, movement, refunds }: Step): void {
  if (unreadPayments?.size === 0) return
  const declared = [...(settings.refunds?.values() ?? [])]
  const hasOtherUndo = refunds !== undefined && !declared.some(({ kind }) => kind === refunds.kind)
  if (movement.direction !== 'refund' && !hasOtherUndo) return
  const cure = hasOtherUndo
    ? `Give it a kind of whenUnused as its undo. Only if its id is never delivered, add ${refunds.kind} to whenUnused`
    : 'Refund only through the kinds of whenUnused: with undo, or with their add'
  throw inOwnWords(new TypeError(`the call "${name}" could refund a payment that whenUnused refunds too. ${cure}`))
}

/**
 * The handler is about to get this signal. If its call is undone by another kind, the first sale fails, and not a late payment.
 *
 * @throws {TypeError}
 */
export function notePaymentRead(run: PayingRun, name: string, value: unknown): void {
  const { settings, finished, unreadPayments, isHalted } = run
  const own = settings.refunds?.get(name)
  if (own === undefined) return
  const id = paymentIdIn(value)
  const other = finished.ended.find(
    ({ refunds, result }) => refunds !== undefined && refunds.kind !== own.kind && paymentIdIn(result) === id,
  )
  unreadPayments?.delete(name)
  // A cancel must be able to end such a job. Its payment then stays with the kind of the call.
  if (other === undefined || isHalted) return
  const cause = `the payment of "${other.name}" has come as the signal "${name}", and would have two refund jobs`
  throw inOwnWords(new TypeError(`${cause}. Give that call the undo ${own.kind}`))
}
