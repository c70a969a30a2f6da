/** A job on MongoDB that charges a card at the fake provider, and then books the charge. */
import type { Db } from 'mongodb'
import type { MongoTx } from '../../../src/adapters/stores/mongodb/index.ts'
import type { LiveOp } from '../../../src/index.ts'

export interface Order {
  readonly reference: string
  readonly customer: string
}

export const ENCRYPTED: Record<'encryption' | 'secrets', { current: string; keys: Record<string, Uint8Array> }> = {
  encryption: { current: 'k1', keys: { k1: new Uint8Array(32).fill(1) } },
  secrets: { current: 'k1', keys: { k1: new Uint8Array(32).fill(2) } },
}

export interface ChargeSetup {
  readonly providerUrl: string
  readonly delivery?: 'keyed' | 'at-most-once'
  /** Runs inside the step's transaction, after its write. */
  readonly whileBooking?: () => void
}

export async function chargeAndBook(
  op: LiveOp<MongoTx<Db>>,
  { reference, customer }: Order,
  { providerUrl, delivery = 'keyed', whileBooking }: ChargeSetup,
): Promise<{ charge: string; customer: string }> {
  const name = await op.memo('name', () => customer)
  const charge = await op.effect('charge', {
    request: { reference, amount: 100, name },
    async call(request, { idempotencyKey, signal }) {
      const headers = { 'content-type': 'application/json', 'idempotency-key': idempotencyKey }
      const response = await fetch(`${providerUrl}/effects`, {
        method: 'POST',
        headers,
        body: JSON.stringify(request),
        signal,
      })
      return (response.ok ? await response.json() : response) as { id: string }
    },
    delivery,
  })
  return await op.transaction('book', async ({ tx }) => {
    await tx.collection('bookings').insertOne({ reference, charge: charge.id })
    whileBooking?.()
    return { charge: charge.id, customer }
  })
}
