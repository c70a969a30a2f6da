/**
 * The README's route on Express, with and without its job, and with pg's default pool. With the argument `table`, a hand-written table
 * of keys and Graphile Worker's `add_job` do the same. It reports its port.
 *
 * @module
 */

import { once as event } from 'node:events'
import type { AddressInfo } from 'node:net'
import express from 'express'
import pg from 'pg'
import type * as ExpressModule from '../../src/adapters/frameworks/express/index.ts'
import { core, DIST, stores } from '../subject.ts'
import { withTable } from './guards.ts'

type Order = { readonly orderId: string }

const INSERT = 'insert into orders (customer, amount_cents) values ($1, $2) returning id::text as "orderId"'
const ADD_JOB = { name: 'add_job', text: "select from graphile_worker.add_job('order.confirm', $1)" }
const PATHS = ['/route', '/route-job']

const pool = new pg.Pool({ connectionString: process.env['DATABASE_URL'] })
const app = express().use(express.json())

async function insert(tx: pg.PoolClient, { body }: express.Request): Promise<Order> {
  return (await tx.query(INSERT, [body.customer, body.amountCents])).rows[0]
}

async function addOurRoutes(): Promise<void> {
  const { idempotency, onceOf } = (await import(
    new URL('frameworks/express/index.js', DIST).href
  )) as typeof ExpressModule
  const once = core.createOnce({ store: stores.postgres(pool), quiet: true })
  const confirmation = once.define('order.confirm', { key: ({ orderId }: Order) => orderId, handler() {} })
  for (const path of PATHS) {
    app.post(path, idempotency(once, { scope: () => 'acme' }), async (req, res) => {
      const order = await insert(onceOf(once, req).tx, req)
      if (path === '/route-job') await confirmation.add(order)
      res.status(201).json(order)
    })
  }
}

function addTableRoutes(): void {
  for (const path of PATHS) {
    app.post(path, async (req, res) => {
      const { status, body } = await withTable(pool, String(req.headers['idempotency-key']), req.body, async (tx) => {
        const order = await insert(tx, req)
        if (path === '/route-job') await tx.query({ ...ADD_JOB, values: [order] })
        return order
      })
      res.status(status).json(body)
    })
  }
}

if (process.argv[2] === 'table') addTableRoutes()
else await addOurRoutes()
const server = app.listen(0, '127.0.0.1')
await event(server, 'listening')
process.on('disconnect', () => process.exit(0))
process.send?.((server.address() as AddressInfo).port)
