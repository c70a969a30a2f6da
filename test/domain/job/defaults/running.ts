/** A shop whose worker runs, and whose time a test lets pass. */
import { onTestFinished } from 'vitest'
import type { Store } from '../../../../src/contracts/store/store.ts'
import type { LiveKind, LiveKindOptions, LiveOp } from '../../../../src/index.ts'
import { passTime } from '../../../../tools/testing/pass-time.ts'
import { Shop } from '../cancel/cancel.cases.ts'

export type Op = LiveOp<unknown>
export type Kind = LiveKind<unknown, null, unknown>
export type KindOptions = Omit<LiveKindOptions<unknown, null, unknown>, 'handler'>

export const MINUTE_MS = 60_000

export class RunningShop extends Shop {
  readonly store: Store<unknown>

  constructor(store: Store<unknown>, isEncrypted = false) {
    super(store, isEncrypted)
    this.store = store
    onTestFinished(() => this.once.close())
  }

  /** Starts the shop's job, and returns after its first attempt. */
  async begin(handler: (op: Op) => unknown, options: KindOptions = {}): Promise<Kind> {
    const kind = this.define(handler, options)
    await kind.start(this.job)
    await this.once.work()
    await this.pass(1)
    return kind
  }

  pass(ms: number): Promise<void> {
    return passTime(this.once, ms)
  }

  async state(): Promise<string | undefined> {
    return (await this.once.admin.show(this.name))?.state
  }

  async reason(): Promise<string | null | undefined> {
    return (await this.once.admin.show(this.name))?.unfinished?.reason
  }

  write(op: Op, name: string): Promise<string> {
    return op.transaction(name, () => this.apply(name))
  }

  /** A call that may stay. */
  alert(op: Op, name = 'alert'): Promise<string> {
    return op.effect(name, { request: null, delivery: 'at-least-once', call: () => this.apply(name) })
  }

  /** A `keyed` call without declared money. */
  keyed(op: Op, name: string, more: object = {}): Promise<unknown> {
    const call = (_: null, { idempotencyKey }: { readonly idempotencyKey: string }) => ({
      id: this.apply(name),
      idempotencyKey,
    })
    return op.effect(name, { request: null, delivery: 'keyed', call, ...more })
  }
}
