/**
 * Results: what became of an operation's calls with money. The state of a step does not tell: a refused call may have a later proof.
 *
 * @module
 */

import type { CallRow } from '../../../contracts/store/admin/call-finder.ts'
import type { StepRecord } from '../../../contracts/store/job/job-store.ts'
import { LOOKS_PROVEN } from '../../../contracts/store/job/step-formats.ts'
import type { Store } from '../../../contracts/store/store.ts'
import { perform } from '../../../domain/act/perform.ts'
import type { StoredFacts } from '../../../domain/payment/facts.ts'
import { endedWithoutAnswer, isInDoubt, isRefusedResult } from '../../../domain/stored/call-doubt.ts'
import { providerIdIn } from '../../../domain/stored/call-hashes.ts'
import { type AuditedAct, audit } from '../../audit/audit.ts'
import { decimalOf } from '../../minor-unit-conversion.ts'
import type { MoneyCall } from '../../order-money.ts'
import type { CallSearch } from '../calls.ts'
import { ifAllowed } from '../shared-state.ts'
import { isOfWait, isOpenPayment, type Payer } from './open-payment.ts'
import { unusedPaymentsOf } from './unused-payments.ts'

export type Call = CallRow & StoredFacts
export type Result = Omit<MoneyCall, 'isRepeated'>

/** Each call has one result, and one more for each extra call of its step. @param calls - Of the operation `id`. */
export async function resultsOf(
  store: Store<unknown>,
  search: CallSearch,
  id: string,
  calls: readonly Call[],
): Promise<Map<Call, Result[]>> {
  const { jobs } = store
  const query = { doing: 'reading listed calls', id, withListed: true }
  const readListed = () => perform(jobs, query, ({ listed }) => ({ answer: listed }), { dryRun: true })
  const steps = await ifAllowed(search.unsearched, 'the results of calls', () => jobs.steps(id, { mayBeStale: true }))
  const listed = await ifAllowed(search.unsearched, 'unaccounted calls', readListed)
  const accepted = await ifAllowed(search.unsearched, 'accepted differences', () => accountings(store, id))
  const readWaits = async () => ({
    wait: (await jobs.find(id))?.wait,
    unused: await unusedPaymentsOf(jobs, search, id),
  })
  const waits = steps?.some(isOfWait) ? await ifAllowed(search.unsearched, 'waits', readWaits) : undefined
  const payer = { steps: new Map(steps?.map((step) => [step.name, step])), wait: undefined, unused: [], ...waits }
  // An entry in doubt that a person has closed may have been denied.
  const extras = (typeof listed === 'object' ? listed : []).filter(
    ({ cause, applied, accountedAtMs }) => cause === null && (applied || accountedAtMs === null),
  )
  return new Map(
    calls.map((call) => {
      const recorded = recordedOf(search, call, payer)
      const more = extras
        .filter(({ effect }) => effect === call.effect)
        .map(
          ({ applied, accountedAtMs }): Result => ({
            ...recorded,
            providerId: undefined,
            result: applied ? 'applied' : 'in-doubt',
            extra: accountedAtMs === null ? 'listed' : 'accounted',
          }),
        )
      // A proof for the step's own key corrects its result.
      const isCorrected = extras.some(
        ({ effect, providerKey }) => effect === call.effect && providerKey === call.providerKey,
      )
      const known = isCorrected && recorded.result !== 'applied' ? more : [recorded, ...more]
      const further = rowsFor(call, accepted) - known.filter(({ result }) => result !== 'none').length
      const row: Result = { ...recorded, providerId: undefined, result: 'applied', extra: 'accounted' }
      const others = otherPayments(search, call, payer).map(
        (providerId): Result => ({ ...recorded, providerId, amount: undefined, result: 'applied' }),
      )
      const rows = Array.from({ length: Math.max(0, further - others.length) }, () => row)
      return [call, [...known, ...others, ...rows]]
    }),
  )
}

/** The unused payments that no call has opened. They count for the job's last call with `facts`, if that takes money. */
function otherPayments(search: CallSearch, call: Call, { steps, unused }: Payer): string[] {
  const declared = [...steps.values()].filter(({ effect }) => effect?.facts !== undefined)
  const position = steps.get(call.effect)?.position ?? 0
  if (unused.length === 0 || call.direction !== 'in' || declared.some((step) => step.position > position)) return []
  const ofCalls = declared.map((step) => providerIdIn(resultText(search, call, step)))
  return unused.filter((id) => !ofCalls.includes(id))
}

function resultText(search: CallSearch, { operation }: Call, step: StepRecord | undefined): string {
  return (
    (step && search.opened('result', { operation, effect: step.name, text: step.result ?? 'null' })?.text) ?? 'null'
  )
}

/** Newest first, with their undos. */
async function accountings(store: Store<unknown>, id: string): Promise<readonly AuditedAct[]> {
  if ((await store.inspector?.())?.auditLog === undefined) return []
  return await audit(store, { act: 'effect.accountRows', subject: id })
}

/** How many rows of a provider's statement a person has accepted for the call. The audit outlives an earlier use of the same key. */
function rowsFor({ operation, effect, atMs }: Call, acts: readonly AuditedAct[] = []): number {
  return acts.find((act) => act.subject === `${operation}/${effect}` && act.atMs >= Math.floor(atMs))?.rows ?? 0
}

function recordedOf(search: CallSearch, call: Call, payer: Payer): Result {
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
  const text = resultText(search, call, step)
  const isOpen = isOpenPayment({ direction, step, text }, payer, (one) => resultText(search, call, one))
  return { ...facts, providerId: providerIdIn(text), result: isOpen ? 'open' : 'applied' }
}
