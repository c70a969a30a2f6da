/** Operator: the person who looks a call up at the provider when its operation is `unknown`. */
import { found, notApplied } from '../../../src/index.ts'
import type { FakeProvider } from '../../../tools/testing/provider/index.ts'
import type { Cluster } from './cluster.ts'
import { SETTLE_MS } from './work.ts'

export class Operator {
  resolved = 0
  readonly #cluster: Cluster
  readonly #providers: readonly FakeProvider[]
  #seenAt = new Map<string, number>()

  constructor(cluster: Cluster, providers: readonly FakeProvider[]) {
    this.#cluster = cluster
    this.#providers = providers
  }

  /** Not during a fault, because it writes to the primary directly. */
  async resolve(): Promise<void> {
    const before = this.#seenAt
    this.#seenAt = new Map()
    for (const { operationId: id, effect: name, reference, attempts } of await this.#cluster.unknownCalls()) {
      const seenAt = before.get(`${id} ${attempts}`) ?? performance.now()
      this.#seenAt.set(`${id} ${attempts}`, seenAt)
      // The call may still arrive, and `reconcile` should have its turn.
      if (performance.now() - seenAt < SETTLE_MS) continue
      const effect = this.#providers.flatMap((one) => one.effects()).find((one) => one.reference === reference)
      const proof = effect === undefined ? notApplied() : found({ id: effect.id })
      const act = { actor: 'soak', reason: 'looked up at the provider' }
      if ((await this.#cluster.admin().resolve({ id, effect: name }, proof, act)) === 'resolved') this.resolved += 1
    }
  }
}
