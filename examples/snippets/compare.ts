/** Finds a double charge in the provider's statement, and accounts for it. */
import { createOnce } from 'effectively-once'
import { pglite } from 'effectively-once/pglite'
import { postgres } from 'effectively-once/postgres'

const pool = pglite() // a server: new pg.Pool({ connectionString })
const once = createOnce({ store: postgres(pool) })
await once.migrate()
const [fromMs, toMs] = [Date.now() - 3_600_000, Date.now() + 3_600_000]

await once.run({ scope: 'payments', key: 'order-7', payload: null }, (op) =>
  op.effect('charge', {
    request: { cents: 1250 },
    call: () => ({ id: 'ch_1' }), // in place of your provider
    delivery: 'at-most-once',
    facts: { amount: 1250, currency: 'EUR', reference: 'order-7', direction: 'in' },
  }),
)

// #region compare
const rows = [
  { id: 'ch_1', reference: 'order-7', amount: '12.50' },
  { id: 'ch_2', reference: 'order-7', amount: '12.50' },
]
const report = await once.admin.compare(rows, { effect: 'charge', fromMs, toMs })
// #endregion

for (const { kind, row, call } of report.differences) {
  console.log(kind, row?.id, call?.amount, call?.currency)
  if (call !== null)
    await once.admin.accountForRows({ ...call, row }, { actor: 'ann', reason: 'refunded' })
}
console.log((await once.admin.compare(rows, { effect: 'charge', fromMs, toMs })).notes)
await pool.end()

// Output:
// twice ch_2 12.50 EUR
// [ 'Differences that a person has accounted for: 1.' ]
