/** The operator sees the product's lists and the provider's dashboard, and uses a command only where the advice names it. */

import {
  found,
  type JobSummary,
  type ListedCall,
  type LiveAdmin,
  notApplied,
  type Standstill,
} from '../../../src/index.ts'
import { givenUpCallIn } from '../../../src/shared/call-reasons.ts'
import type { Order } from './order.ts'
import { keep, resultOf } from './provider.ts'
import { ACT, CALM_ROUND, REFUND_KIND, type World } from './world.ts'

const ALL = { limit: 1_000 }
const BULK = { ...ACT, perSecond: 100_000 }

export class Operator {
  readonly #world: World
  readonly #admin: LiveAdmin

  constructor(world: World, admin: LiveAdmin) {
    this.#world = world
    this.#admin = admin
  }

  /** @returns the orders that were listed. */
  async followAdvice(): Promise<readonly Order[]> {
    const { groups, advises } = await this.#list()
    const waiting = await this.#admin.unfinished(ALL)
    for (const job of waiting) {
      const order = this.#world.orderOf(job.scope)
      if (order.onlyWaits && job.state === 'parked') order.faults.add('parked for waiting')
      const isNoticed = this.#world.isCalm || order.pick(`noticed in ${this.#world.round}`, [true, true, false])
      if (!isNoticed || job.dueInMs !== null) continue
      const state = job.state === 'processing' ? 'needs-caller' : job.state
      if (advises(state, 'resolve')) await this.#resolve(order, job)
      if (advises(state, 'finish')) await this.#finish(order, job)
      if (advises(state, 'redrive')) await this.#unpark(order, job, advises(state, '--accept-changed'))
    }
    const { isCalm, round, plan } = this.#world
    if (plan.actsInBulk && round === CALM_ROUND - 1) await this.#cancelParked()
    const calls = await this.#admin.unaccounted(ALL)
    if (isCalm && advises('unaccounted', 'account')) await this.#account(calls)
    if (isCalm && advises('refused', 'redrive')) {
      if (plan.actsInBulk) await this.#runKindsAgain()
      await this.#runRefusedAgain()
    }
    const firsts = groups.filter(({ of }) => of === 'operations').map(({ first }) => first)
    // The refund of a second payment may be stuck while its checkout is healthy.
    for (const { scope } of [...firsts, ...waiting].filter((job) => !job.scope?.includes(REFUND_KIND))) {
      const order = this.#world.orderOf(scope)
      if (order.isInHealthyWait) order.faults.add('false alarm: listed for its wait')
    }
    return [...firsts, ...waiting, ...calls].map(({ scope }) => this.#world.orderOf(scope))
  }

  async #list(): Promise<{ groups: Standstill[]; advises: (state: string, command: string) => boolean }> {
    const places = ['operations', 'effects'] as const
    const lists = await Promise.all(places.map((of) => this.#admin.standstills({ of, stillMs: 0, ...ALL })))
    const advice = lists.flatMap((list) => list.advice ?? [])
    return {
      groups: lists.flatMap(({ standstills }) => standstills),
      advises: (state, command) =>
        advice.some((one) => one.state === state && one.commands.some((line) => `${line} `.includes(` ${command} `))),
    }
  }

  async #resolve(order: Order, { id, unknownEffects }: JobSummary): Promise<void> {
    for (const { name: effect, providerKey } of unknownEffects) {
      const applied = this.#world.provider.find(providerKey)
      const proof = applied === undefined ? notApplied() : found(keep(resultOf(applied)))
      const act = { ...ACT, ifVersion: (await this.#admin.evidence({ id }))?.version ?? undefined }
      const answer = await this.#admin.resolve({ id, effect }, proof, { ...act, checkEvidence: true })
      order.note('resolve', `${proof.kind}: ${answer}`)
      if (answer === 'againstEvidence') order.faults.add('a true proof met an objection')
      if (answer !== 'resolved' || !order.has('staleAct')) continue
      const stale = await order.pick<() => Promise<string>>('stale act', [
        () => this.#admin.undo({ resolve: { id, effect } }, act),
        () => this.#admin.cancel({ id }, act),
        () => this.#admin.redrive({ id }, act),
      ])()
      order.note('stale act', stale)
      if (stale !== 'changed') order.faults.add('an act ignored ifVersion')
    }
  }

  async #finish(order: Order, { id }: JobSummary): Promise<void> {
    const { answer } = await this.#admin.finish({ id }, { job: 'request', payload: order.job().payload }, ACT)
    order.note('finish', answer)
  }

  async #unpark(order: Order, { id, kind, reason }: JobSummary, mayAccept: boolean): Promise<void> {
    if (givenUpCallIn(reason) !== undefined) order.count('given up')
    if (this.#world.isCalm) {
      // The deploy changes no amount and no reference.
      // The jobs of a series share their reference, and each is meant to charge.
      const act = { ...ACT, acceptChanged: mayAccept && reason === 'STEP_CHANGED', override: order.isSeries }
      order.note('redrive', `${reason}: ${await this.#admin.redrive({ id }, act)}`)
    } else if (order.has('closed') && kind !== REFUND_KIND) {
      const answer = await this.#admin.resolve({ id }, notApplied(), { actor: 'bob', reason: 'in a hurry' })
      order.note(answer === 'resolved' ? 'closed' : 'not closed', answer)
    }
  }

  /** A colleague gives up all parked jobs of one kind, before the causes are mended. */
  async #cancelParked(): Promise<void> {
    const parked = await this.#admin.unfinished({ states: ['parked'], ...ALL })
    // The memory store takes no filter, and advises to name the ids.
    const hasBulk = this.#world.place.connect().bulk !== undefined
    if (hasBulk) await this.#admin.bulk('cancel', { of: 'operations', kind: 'saga' }, BULK)
    for (const { id, scope } of parked.filter(({ kind }) => kind === 'saga')) {
      if (!hasBulk) await this.#admin.cancel({ id }, ACT)
      this.#world.orderOf(scope).note('bulk cancel')
      this.#world.orderOf(scope).count('cancel')
    }
  }

  /** A job that is half done, or whose rejection a caller has read, must stay listed. */
  async #runKindsAgain(): Promise<void> {
    const before = await this.#admin.refused(ALL)
    for (const kind of new Set(before.map((job) => job.kind))) {
      await this.#admin.bulk('redrive', { of: 'operations', cause: 'refused', kind }, BULK)
    }
    const left = await this.#admin.refused(ALL)
    for (const { scope } of before.filter(({ id }) => !left.some((job) => job.id === id))) {
      const order = this.#refusedOrder(scope)
      order.note('bulk redrive')
      if (order.outcome !== undefined) order.faults.add('run again in bulk after its caller read the rejection')
    }
  }

  #refusedOrder(scope: string | undefined): Order {
    const order = this.#world.orderOf(scope)
    if (!order.saw('account_invalid')) order.faults.add('false alarm: listed as refused')
    return order
  }

  async #runRefusedAgain(): Promise<void> {
    for (const { id, scope } of await this.#admin.refused(ALL)) {
      const order = this.#refusedOrder(scope)
      if ((await this.#admin.redrive({ id }, ACT)) === 'redriven') order.note('run again')
      else order.note('settled by hand', await this.#admin.accountFor({ id }, ACT))
    }
  }

  async #account(calls: readonly ListedCall[]): Promise<void> {
    const inBulk = this.#world.plan.actsInBulk
    for (const call of calls) {
      const order = await this.#lookAt(call)
      order.note(inBulk ? 'bulk account' : 'account', `${call.effect}, ${call.cause}`)
      if (!inBulk) await this.#accountForOne(order, call)
    }
    if (!inBulk) return
    for (const effect of new Set(calls.map((call) => call.effect))) await this.#admin.accountForAll({ effect }, BULK)
  }

  /** No order is charged twice, so the package must not ask for a version. */
  async #accountForOne(order: Order, { providerKey }: ListedCall): Promise<void> {
    try {
      await this.#admin.accountFor({ providerKey }, ACT)
    } catch (error) {
      const ifVersion = /pass (\w+) as ifVersion/.exec(String(error))?.[1]
      if (ifVersion === undefined) throw error
      order.faults.add('false alarm: several results')
      order.note('account with its version', await this.#admin.accountFor({ providerKey }, { ...ACT, ifVersion }))
    }
  }

  async #lookAt(call: ListedCall): Promise<Order> {
    const { id, cause } = call
    const order = this.#world.orderOf(call.scope)
    const shown = await this.#admin.show({ id }, { data: true })
    if (cause !== undefined && order.shape !== 'request' && shown?.payload?.includes(order.card) !== true) {
      order.faults.add('listed without its payload')
    }
    order.count(`listed as ${cause}`)
    order.listed.push({ ...call, state: shown?.state })
    return order
  }
}
