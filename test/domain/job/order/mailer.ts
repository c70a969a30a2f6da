/** A kind whose jobs record the order in which they run. */
import type { Store } from '../../../../src/contracts/store/store.ts'
import type { KeyedKind, LiveOp } from '../../../../src/index.ts'
import { Shop } from '../cancel/cancel.cases.ts'

export type Op = LiveOp<unknown>
export type Mail = { readonly id: string; readonly tenant?: string; readonly text?: string }
export type Mailer = KeyedKind<unknown, Mail, unknown>

export class StoreShop extends Shop {
  readonly store: Store<unknown>

  constructor(store: unknown, isEncrypted = false) {
    super(store as Store<unknown>, isEncrypted)
    this.store = store as Store<unknown>
  }
}

export function mailerOf(shop: Shop, more: object = {}, name = 'mail'): Mailer {
  const handler = (_op: Op, { id, text }: Mail) => shop.apply(text ?? id)
  return shop.once.define(`${name}-${shop.name.key}`, { key: ({ id }: Mail) => id, handler, ...more })
}

/** More jobs than a claim of one slot reads. */
export async function addBacklog(mails: Mailer, more: Partial<Mail> = {}, count = 20): Promise<void> {
  await mails.startMany(Array.from({ length: count }, (_, n) => mails.job({ id: `old-${n}`, text: 'old', ...more })))
}
