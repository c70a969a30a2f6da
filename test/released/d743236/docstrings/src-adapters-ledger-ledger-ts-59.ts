
import pg from 'pg'
import { createLedger } from 'effectively-once/ledger'
const pool = new pg.Pool()
const ledger = createLedger(pool)
await ledger.post({
  id: 'order-7/charge',
  movements: [
    { account: 'customer:7', amount: -4_200n, currency: 'EUR' },
    { account: 'revenue', amount: 4_200n, currency: 'EUR' },
  ],
})

export {}
