/** Money as movements that are only ever added. */
import { createOnce, rejected } from 'effectively-once'
// #region post
import { createLedger, transfer } from 'effectively-once/ledger'
// #endregion
import { pglite } from 'effectively-once/pglite'
import { postgres } from 'effectively-once/postgres'

const pool = pglite() // a server: new pg.Pool({ connectionString: process.env.DATABASE_URL })
const once = createOnce({ store: postgres(pool) })
await once.migrate()
// #region post

const ledger = createLedger(pool)

const charge = {
  id: 'order-7/charge', // names what happened; a repeat has the same id
  movements: [
    { account: 'customer:7', amount: -4200n, currency: 'EUR' },
    { account: 'revenue', amount: 3529n, currency: 'EUR' },
    { account: 'vat', amount: 671n, currency: 'EUR' },
  ],
}
console.log((await ledger.post(charge)).kind, (await ledger.post(charge)).kind)
console.log(await ledger.balance('customer:7', 'EUR'))
// #endregion

await ledger.post({ id: 'gift-8', movements: transfer('gifts', 'customer:8', 500n, 'EUR') })
// #region hold
const buy = (key: string) =>
  once.transaction({ scope: 'wallet.buy', key, payload: { cents: 400 } }, async () => {
    await ledger.hold('customer:8')
    if ((await ledger.balance('customer:8', 'EUR')) < 400n) return rejected({ code: 'NO_FUNDS' })
    await ledger.post({
      id: `buy/${key}`,
      movements: transfer('customer:8', 'revenue', 400n, 'EUR'),
    })
    return { bought: true }
  })
// #endregion
const bought = await Promise.all([buy('a'), buy('b')])
console.log(bought.map(({ state }) => state).sort(), await ledger.balance('customer:8', 'EUR'))

const { recordedAt } = await ledger.post({
  id: 'order-9/charge',
  movements: transfer('customer:9', 'revenue', 1999n, 'EUR'),
})
// #region reverse
await ledger.reverse('order-9/charge', { id: 'order-9/cancelled', note: 'paid twice' })
// #endregion
console.log((await ledger.entry('order-9/charge'))?.reversedBy)
console.log(await ledger.balance('customer:9', 'EUR')) // now
console.log(await ledger.balance('customer:9', 'EUR', { asOf: recordedAt })) // as it was then
await pool.end()

// Output:
// posted existing
// -4200n
// [ 'rejected', 'succeeded' ] 100n
// order-9/cancelled
// 0n
// -1999n
