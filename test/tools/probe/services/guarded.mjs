/** This package on Express, in both modes. Prints its port. */
import { createOnce } from 'effectively-once'
import { idempotency, onceOf } from 'effectively-once/express'
import { postgres } from 'effectively-once/postgres'
import express from 'express'
import pg from 'pg'

const pool = new pg.Pool({ connectionString: process.env.DATABASE_URL })
pool.on('error', () => {})
const once = createOnce({ store: postgres(pool) })
await once.migrate()

const insert = async (tx, { cents }) =>
  (await tx.query('insert into orders (cents) values ($1) returning id', [cents])).rows[0]
const scope = () => 'shop'
const app = express().use(express.json())
app.post('/atomic', idempotency(once, { scope }), async (req, res) => {
  res.status(201).json(await insert(onceOf(once, req).tx, req.body))
})
app.post('/run', idempotency(once, { scope, mode: 'run' }), async (req, res) => {
  res.status(201).json(await onceOf(once, req).op.transaction('order', ({ tx }) => insert(tx, req.body)))
})
const server = app.listen(0, '127.0.0.1').on('listening', () => console.log(server.address().port))
