/**
 * Crashes at a drawn write. From then on the owner's writes do not reach the store, and its lease stays until the clock moves.
 * A killed process would take other jobs along, wherever the machine's speed had brought them.
 */
import type { Lease } from '../../../src/contracts/store/job/job-store.ts'
import type { Store } from '../../../src/contracts/store/store.ts'
import type { Order } from './order.ts'

const WRITES = ['writeStep', 'changeEffect', 'complete', 'release'] as const

export class Crashes {
  readonly #orders = new Map<string, Order>()
  readonly #dead = new Set<string>()

  constructor(stores: readonly Store<unknown>[]) {
    for (const { jobs } of new Set(stores)) {
      for (const name of WRITES) {
        const write = jobs[name].bind(jobs) as (lease: Lease, ...rest: unknown[]) => Promise<unknown>
        const unlessDead: typeof write = async (lease, ...rest) => {
          if (this.#isDead(lease, name)) throw new Error('the owner has crashed')
          return await write(lease, ...rest)
        }
        Object.assign(jobs, { [name]: unlessDead })
      }
    }
  }

  follow(id: string, order: Order): void {
    if (order.has('crash')) this.#orders.set(id, order)
  }

  #isDead({ id, fence }: Lease, write: string): boolean {
    const order = this.#orders.get(id)
    const owner = `${id} ${fence}`
    if (order === undefined) return false
    const last = order.pick(`crash at ${write}`, write === 'complete' ? [0, 1] : [0, 0, 1, 2, 3, 4])
    if (!this.#dead.has(owner) && order.count(write) === last) {
      order.note('crash', `before ${write}`)
      this.#dead.add(owner)
    }
    return this.#dead.has(owner)
  }
}
