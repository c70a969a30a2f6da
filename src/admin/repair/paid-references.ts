/**
 * Paid references: a redrive must not charge an order that its customer has paid in another way since.
 *
 * @module
 */

import type { CallRow } from '../../contracts/store/admin/call-finder.ts'
import type { Engine } from '../../domain/operation/engine.ts'
import { isCancelled } from '../../domain/stored/cancel-flag.ts'
import { refusedCallIn } from '../../shared/refused-reason.ts'
import { isPaidByOthers, type MoneyCall, type OrderMoney } from '../order-money.ts'
import { callSearch } from '../search/calls.ts'
import { moneyOf } from '../search/money/money.ts'
import { ifAllowed } from '../search/shared-state.ts'

/** A bulk act names so many operations. */
const NAMED_MAX = 20
const CALLS_MAX = 5_000

export class PaidReferences {
  readonly #engine: Engine<unknown>
  /** The orders for which an earlier call of `among` has let an operation pass. */
  readonly #taken = new Set<string>()
  readonly #found: string[] = []
  #lacksKeys = false

  constructor(engine: Engine<unknown>) {
    this.#engine = engine
  }

  /** Those of these operations whose redrive would charge a paid reference. Of several with one unpaid reference, the first may. */
  async among(given: readonly string[]): Promise<ReadonlySet<string>> {
    const found = new Set<string>()
    const { ids, sealed } = await this.#withFacts(given)
    for (const [id, calls] of Map.groupBy(sealed, ({ operation }) => operation)) {
      if (!(await this.#wouldSend(id, calls))) continue
      found.add(id)
      this.#lacksKeys = true
    }
    const orders = (await moneyOf(this.#engine, ids, new Set())).filter(
      ({ operations, calls }) => operations.length > 1 || calls.some(({ extra }) => extra === 'accounted'),
    )
    for (const id of ids) {
      for (const order of orders) {
        const unpaid = order.calls.filter((call) => call.operation === id && mayBeSent(call))
        if (!(await this.#wouldSend(id, unpaid))) continue
        const name = JSON.stringify([order.tenant, order.reference])
        if (this.#taken.has(name) || isPaidByOthers(order, id) || (await this.#hasOtherRun(id, order))) found.add(id)
        this.#taken.add(name)
      }
    }
    this.#found.push(...found)
    return found
  }

  /** `among` has found an operation only because this process cannot read its references. */
  get lacksKeys(): boolean {
    return this.#lacksKeys
  }

  get count(): number {
    return this.#found.length
  }

  /** For all that `among` has found. */
  get names(): string {
    const more = this.count > NAMED_MAX ? `, and ${this.count - NAMED_MAX} more` : ''
    return this.#found.slice(0, NAMED_MAX).join(', ') + more
  }

  /** Most redriven jobs move no money, and cost only this read. `sealed` are the calls whose facts this process cannot decrypt. */
  async #withFacts(given: readonly string[]): Promise<{ ids: string[]; sealed: CallRow[] }> {
    const search = given.length === 0 ? undefined : await callSearch(this.#engine, new Set())
    const read = async () => (await search?.finder.withFacts(given, CALLS_MAX)) ?? []
    const calls = (await ifAllowed(new Set(), 'references', read)) ?? []
    return {
      ids: calls.length === 0 ? [] : [...given],
      sealed: calls.filter((call) => search?.opened('facts', call) === undefined),
    }
  }

  async #wouldSend(id: string, calls: readonly Pick<CallRow, 'effect'>[]): Promise<boolean> {
    if (calls.length === 0) return false
    const { jobs } = this.#engine.store
    const job = await jobs.find(id)
    // A new run of a refused job sends every call again.
    if (job === undefined) return true
    const refused = refusedCallIn(job.reason)
    const steps = await jobs.steps(id, { mayLeaveOut: true, mayBeStale: true })
    const isSent = (name: string) =>
      name === refused ||
      steps.some((step) => step.name === name && (step.state === 'intended' || step.state === 'unknown'))
    return !isCancelled(job) && calls.some(({ effect }) => isSent(effect))
  }

  /** Another job of the order was redriven, or has a new run, and has not called yet. */
  async #hasOtherRun(id: string, { operations, calls }: OrderMoney): Promise<boolean> {
    const { jobs } = this.#engine.store
    for (const { operation } of calls.filter((call) => call.operation !== id && mayBeSent(call))) {
      const job = await jobs.find(operation)
      if (job?.state === 'processing' && !isCancelled(job)) return true
    }
    const { families } = jobs
    const others = await families.members(operations.filter((other) => other !== id))
    const runs = others.flatMap(({ rerun }) => (rerun === undefined || rerun === id ? [] : rerun))
    return runs.length > 0 && (await families.members(runs)).some(({ isFinished }) => !isFinished)
  }
}

function mayBeSent({ direction, result, cause }: MoneyCall): boolean {
  return direction === 'in' && cause === undefined && (result === 'none' || result === 'in-doubt')
}
