/** Invoices: orders whose calls are keyed by a sequence of the application. Only a restore sells them, because only `restored` skips numbers. */
import type { LiveOnce } from '../../../src/index.ts'
import { chargeEffect } from '../../../test/support/scenes/charge.ts'
import type { FakeProvider } from '../../../tools/testing/provider/index.ts'

interface Seller {
  readonly once: Pick<LiveOnce<unknown>, 'run'>
  ask<Row>(sql: string): Promise<Row[]>
}

export const SEQUENCE = 'create sequence invoice_number'
/** The server logs 32 numbers ahead, which a backup would skip by itself. `setval` logs the exact one. */
export const LOG_EXACT_NUMBER = `select setval('invoice_number', nextval('invoice_number'))`

/** Returns the id of the charge that a new order gets. */
export async function sellInvoice(seller: Seller, provider: FakeProvider): Promise<string> {
  const [{ key } = { key: '' }] = await seller.ask<{ key: string }>(`select nextval('invoice_number')::text as key`)
  const charge = chargeEffect(provider, { reference: key, delivery: 'keyed' })
  const { value } = await seller.once.run({ scope: 'invoices', key, payload: null }, (op) =>
    op.effect('invoice', charge),
  )
  if (value === undefined) throw new Error('the charge of an invoice was refused')
  return value.id
}
