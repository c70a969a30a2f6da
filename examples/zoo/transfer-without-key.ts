/** The transaction is correct, but nothing identifies the transfer: a client that sends it again moves the money again. */
import { defineDrill } from 'effectively-once/testing'
import express from 'express'
import { poolOf, transaction } from './plumbing.ts'

export default defineDrill({
  setUp: `create table accounts (id text primary key, cents int not null);
    insert into accounts values ('anna', 50000), ('bert', 0)`,
  start({ databaseUrl }) {
    const pool = poolOf(databaseUrl)
    const app = express()
    app.post('/transfers', express.json(), async (request, response) => {
      const { from, to, cents } = request.body
      const moved = await transaction(pool, async (client) => {
        const debit = 'update accounts set cents = cents - $2 where id = $1 and cents >= $2'
        const { rowCount } = await client.query(debit, [from, cents])
        if (rowCount === 0) return false
        const credit = await client.query('update accounts set cents = cents + $2 where id = $1', [to, cents])
        if (credit.rowCount === 0) throw new Error(`there is no account ${to}`)
        return true
      })
      response.status(moved ? 201 : 402).json({ moved })
    })
    return app
  },
  deliver: { path: '/transfers', body: { from: 'anna', to: 'bert', cents: 4200 } },
  effects: {
    debited: `select (50000 - cents) / 4200 from accounts where id = 'anna'`,
    credited: `select cents / 4200 from accounts where id = 'bert'`,
  },
})
