/** A shop whose provider refuses some calls, and repeats its first answer for each key. */

import type { BulkReport } from '../../../src/admin/bulk/bulk.ts'
import type { Store } from '../../../src/contracts/store/store.ts'
import { identify } from '../../../src/domain/operation/identity.ts'
import type { EffectOptions, LiveKind, LiveOp } from '../../../src/index.ts'
import { ACT, Shop } from '../../domain/job/cancel/cancel.cases.ts'

type Kind = LiveKind<unknown, null, unknown>

export class Desk extends Shop {
  readonly id: string = identify(this.name.scope, this.name.key).id
  readonly kind: string = `order-${this.name.key}`
  /** The names of the calls that a new key is refused for. */
  refuses: readonly string[] = ['charge']
  readonly refusedKeys: string[] = []
  readonly store: Store<unknown>

  constructor(store: Store<unknown>, isEncrypted = false) {
    super(store, isEncrypted)
    this.store = store
  }

  call(op: LiveOp<unknown>, name = 'charge', options: Partial<EffectOptions<string, unknown>> = {}): Promise<unknown> {
    return op.effect<string, unknown>(name, {
      request: name,
      delivery: 'keyed',
      call: (request, { idempotencyKey }) => {
        if (!this.refuses.includes(name) && !this.refusedKeys.includes(idempotencyKey)) return this.apply(request)
        this.refusedKeys.push(idempotencyKey)
        return Response.json({ code: 'parameter_missing' }, { status: 400 })
      },
      ...options,
    })
  }

  /** Lets a worker meet the refusal, and then removes its cause. */
  async refused(...given: Partial<Parameters<Shop['define']>>): Promise<Kind> {
    const kind = this.define(given[0] ?? ((op) => this.call(op)), given[1])
    await kind.start(this.job)
    await this.work(kind)
    this.refuses = []
    return kind
  }

  async listed(): Promise<string[]> {
    const jobs = await this.once.admin.refused({ limit: 1_000 })
    return jobs.flatMap(({ kind, state }) => (kind === this.kind ? state : []))
  }

  /** Returns the answer and the notice. */
  async redrive(kind: Kind): Promise<string> {
    let notice = ''
    const answer = await this.once.admin.redrive(this.name, { ...ACT, onNotice: ({ message }) => (notice = message) })
    await this.work(kind)
    return `${answer}: ${notice}`
  }

  async redriveAll(kind: Kind): Promise<BulkReport> {
    const report = await this.once.admin.bulk('redrive', { of: 'operations', cause: 'refused', kind: this.kind }, ACT)
    await this.work(kind)
    return report
  }
}
