/** The provider gets the shop's own key, and a transaction passes a stable key on. */
import { createOnce } from 'effectively-once'
import { memory } from 'effectively-once/testing'

const once = createOnce({ store: memory() })
const reservations = new Set<string>()
const stock = { reserve: async (idempotencyKey: string) => void reservations.add(idempotencyKey) }
const createCharge = async (_request: object, idempotencyKey: string) => ({ idempotencyKey })

const invoice = { id: '8812', cents: 4200 }
const paid = await once.run(
  { scope: 'invoices', key: invoice.id, payload: invoice },
  async (op) => {
    // #region effect
    const charge = await op.effect('charge', {
      key: `invoice:${invoice.id}`,
      request: { amount: invoice.cents },
      facts: { reference: invoice.id, amount: invoice.cents, currency: 'EUR', direction: 'in' },
      call: (request, { idempotencyKey }) => createCharge(request, idempotencyKey),
      delivery: 'keyed',
      provider: 'stripeV1',
    })
    // #endregion
    return charge
  },
)
console.log(paid.value)

async function order(fails: boolean) {
  const operation = { scope: 'orders', key: 'o-7', payload: null }
  // #region downstream
  await once.transaction(operation, async ({ downstreamKey }) => {
    await stock.reserve(downstreamKey('stock'))
    if (fails) throw new Error('the transaction is rolled back')
  })
  // #endregion
}
await order(true).catch(() => order(false))
console.log('reservations:', reservations.size)

// Output:
// { idempotencyKey: 'invoice:8812' }
// reservations: 1
