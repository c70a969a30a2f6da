import { defineDrill } from 'effectively-once/testing'
import express from 'express'
import pg from 'pg'

export default defineDrill({
  setUp: 'create table orders (id serial primary key, ref text, cents int)',

  // Starts your handler, in a process that will be killed.
  async start({ databaseUrl }) {
    const pool = new pg.Pool({ connectionString: databaseUrl })
    pool.on('error', () => {}) // a lost connection must not end the process
    const app = express()
    app.post('/orders', express.json(), async (req, res) => {
      const { ref, cents } = req.body
      const found = await pool.query('select id from orders where ref = $1', [ref])
      if (found.rows.length > 0) return res.status(201).json(found.rows[0])
      const insert = 'insert into orders (ref, cents) values ($1, $2) returning id'
      const { rows } = await pool.query(insert, [ref, cents])
      return res.status(201).json(rows[0])
    })
    return app
  },

  // The request that must take effect once, and how to count its effects.
  deliver: {
    path: '/orders',
    headers: { 'idempotency-key': 'k-1' },
    body: { ref: 'order-1', cents: 4200 },
  },
  effects: 'select count(*) from orders',
})
