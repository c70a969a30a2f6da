/** The parts that both tables of ./matrix.cases.ts share. */
import type { Store } from '../../../../src/contracts/store/store.ts'
import { createOnce, type LiveOnce, type LiveOp } from '../../../../src/index.ts'
import { keyOf } from '../../../support/scenes/card.ts'
import { workAll } from '../../payment/refund-shop.ts'
import { Shop } from '../cancel/cancel.cases.ts'
import { workOn } from './family.cases.ts'

export type Guard =
  'erasure' | 'encryption' | 'purge' | 'pause' | 'cancel' | 'early cancel' | 'cancel of the starter' | 'timeline'

export interface Row {
  /** The reason for each guard that this way need not obey. */
  readonly exempt?: Readonly<Partial<Record<Guard, string>>>
}

export const EARLY = { whenCancelled: 'compensate' } as const
export const SECRET = 'Elm Street 7'

export class Scene extends Shop {
  readonly tenant: string = `ann-${this.name.key}`
  /** Of the jobs that the guards are about. */
  readonly kindName: string = `job-${this.name.key}`
  readonly store: Store<unknown>
  /** Like another process: its acts do not reach the workers in memory. */
  readonly operator: LiveOnce<unknown>
  /** The jobs whose early compensation has run. */
  readonly undone: string[] = []
  isEncrypted = false

  constructor(store: Store<unknown>, operatorsStore: Store<unknown>) {
    super(store)
    this.store = store
    this.operator = createOnce({ store: operatorsStore, quiet: true })
  }

  /** The option of a kind or a route. */
  get encrypted(): { encryption?: { current: string; keys: Record<string, ReturnType<typeof keyOf>> } } {
    return this.isEncrypted ? { encryption: { current: 'a', keys: { a: keyOf(1) } } } : {}
  }

  registerUndo(op: LiveOp<unknown>): void {
    op.onRejected('undo', () => op.memo('undo', () => this.undone.push(op.id)))
  }

  /** Without kinds, it runs the jobs of all. */
  override work(...kinds: Parameters<typeof workOn>[1][]): Promise<void> {
    return kinds.length === 0 ? workAll(this) : workOn(this, ...kinds)
  }

  async close(): Promise<void> {
    await Promise.all([this.once.close(), this.operator.close()])
  }
}

export function post(key: string): Request {
  return new Request('http://127.0.0.1/orders', { method: 'POST', headers: { 'idempotency-key': key } })
}
