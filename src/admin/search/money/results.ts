/**
 * Results: what became of an operation's calls with money. The state of a step does not tell: a refused call may have a later proof.
 *
 * @module
 */

import type { CallRow } from '../../../contracts/store/admin/call-finder.ts'
import type { ListedCall } from '../../../contracts/store/job/job-view.ts'
import { LOOKS_PROVEN } from '../../../contracts/store/job/step-formats.ts'
import type { Store } from '../../../contracts/store/store.ts'
import { perform } from '../../../domain/act/perform.ts'
import type { StoredFacts } from '../../../domain/payment/facts.ts'
import { paymentStateOf } from '../../../domain/payment/state.ts'
import { endedWithoutAnswer, isInDoubt, isRefusedResult } from '../../../domain/stored/call-doubt.ts'
import { providerIdIn } from '../../../domain/stored/call-hashes.ts'
import { decimalOf } from '../../minor-unit-conversion.ts'
import type { MoneyCall } from '../../order-money.ts'
import { type Accounted, accountedRowsOf } from '../accounted-rows.ts'
import type { CallSearch } from '../calls.ts'
import { ifAllowed } from '../shared-state.ts'
import { type Payer, type Payments, paymentsOf } from './open-payment.ts'
import { resultText } from './payer.ts'

export type Call = CallRow & StoredFacts
export type Result = Omit<MoneyCall, 'isRepeated'>

/** Each call has one result, and one more for each extra call or payment of its step. @param calls - All of the operation `id`. */
export async function resultsOf(
  store: Store<unknown>,
  search: CallSearch,
  id: string,
  calls: readonly Call[],
  payer: Payer,
): Promise<Map<Call, Result[]>> {
  const query = { doing: 'reading listed calls', id, withListed: true }
  const readListed = () => perform(store.jobs, query, ({ listed }) => ({ answer: listed }), { dryRun: true })
  const read = await ifAllowed(search.unsearched, 'unaccounted calls', readListed)
  const listed = typeof read === 'object' ? read : []
  const readRows = () => accountedRowsOf(store, search, id, [...payer.steps.values()])
  const accountedFor = await ifAllowed(search.unsearched, 'accepted differences', readRows)

  const positionOf = ({ effect }: Call) => payer.steps.get(effect)?.position ?? 0
  const taking = calls.filter(({ direction }) => direction === 'in').sort((a, b) => positionOf(a) - positionOf(b))
  const done = taking.flatMap(({ effect }) => {
    const step = payer.steps.get(effect)
    return step?.state === 'done' && !isRefusedResult(step.effect) ? { step, text: resultText(search, id, step) } : []
  })
  const payments = paymentsOf(done, payer)
  return new Map(
    calls.map((call) => {
      const entries = listed.filter(({ effect }) => effect === call.effect)
      const recorded = recordedOf(search, call, payer, payments, entries)
      const further = { ...recorded, providerId: undefined, openedId: undefined, cause: undefined }
      // The delivered payments that no call has opened count for the last call that takes money.
      const others = (call === taking.at(-1) ? payments.others : []).map(
        (providerId): Result => ({ ...further, providerId, amount: undefined, result: 'applied' }),
      )
      const known = [...withExtraCalls(call, recorded, further, entries), ...others]
      return [call, [...known, ...rowsBeside(known, further, accountedFor?.(call))]]
    }),
  )
}

function withExtraCalls(call: Call, recorded: Result, further: Result, entries: readonly ListedCall[]): Result[] {
  // An entry in doubt that a person has closed may have been denied.
  const extras = entries.filter(
    ({ cause, applied, accountedAtMs }) => cause === null && (applied || accountedAtMs === null),
  )
  const more = extras.map(
    ({ applied, accountedAtMs }): Result => ({
      ...further,
      result: applied ? 'applied' : 'in-doubt',
      extra: accountedAtMs === null ? 'listed' : 'accounted',
    }),
  )
  // A proof for the step's own key corrects its result.
  const isCorrected = extras.some(({ providerKey }) => providerKey === call.providerKey)
  return isCorrected && recorded.result !== 'applied' ? more : [recorded, ...more]
}

/** The rows of a statement that a person has accepted for a call, as far as no other record has them. */
function rowsBeside(
  known: readonly Result[],
  further: Result,
  { count, rows }: Accounted = { count: 0, byPlace: 0, rows: [] },
): Result[] {
  const left = count - known.filter(({ result, cause }) => result !== 'none' || cause === 'failed').length
  const unknown = rows.filter(({ id }) => id === undefined || !known.some(({ providerId }) => providerId === id))
  return Array.from({ length: Math.max(0, left) }, (_, at): Result => {
    const { id: providerId, amount, currency = further.currency } = unknown.at(at - left) ?? {}
    const isOther = known.some(({ result }) => result === 'applied') && Number(amount) < Number(further.amount)
    return {
      ...further,
      providerId,
      amount,
      currency,
      result: 'applied',
      extra: 'accounted',
      ...(isOther && { isOtherRow: true }),
    }
  })
}

function recordedOf(
  search: CallSearch,
  call: Call,
  payer: Payer,
  { opened }: Payments,
  entries: readonly ListedCall[],
): Result {
  const step = payer.steps.get(call.effect)
  const { operation, effect, atMs, direction, amount, currency } = call
  const decimal = amount === undefined ? undefined : decimalOf(Math.abs(amount), currency ?? '')
  const facts = { operation, effect, atMs, direction, amount: decimal, currency }
  const { state } = step ?? call
  if (state !== 'done') {
    const looks = step?.effect?.looks
    const mayBeApplied = step && endedWithoutAnswer(step) ? looks !== LOOKS_PROVEN : isInDoubt(state, looks)
    return { ...facts, result: mayBeApplied ? 'in-doubt' : 'none' }
  }
  if (isRefusedResult(step?.effect)) return { ...facts, result: 'none' }
  const text = resultText(search, operation, step)
  const providerId = providerIdIn(text)
  if (entries.some(({ cause }) => cause === 'failed')) return { ...facts, providerId, result: 'none', cause: 'failed' }
  const isUnpaid = paymentStateOf(JSON.parse(text))?.isUnpaid
  // Calls from before `facts.direction` have none.
  if (direction === undefined && isUnpaid) return { ...facts, providerId, openedId: providerId, result: 'open' }
  if (!opened.has(effect)) return { ...facts, providerId, result: 'applied' }
  const paidAs = opened.get(effect)
  if (paidAs === undefined) return { ...facts, providerId, openedId: providerId, result: 'open' }
  // A job that has ended without success has refunded a charge of its own, which shows it.
  const isKnown = paidAs === providerId || isUnpaid || payer.isFinished || step?.effect?.delivery === 'at-least-once'
  return { ...facts, providerId: paidAs, openedId: providerId, result: 'applied', ...(!isKnown && { isAssumed: true }) }
}
