
import type { Response } from 'express'
import pg from 'pg'
import { madeOrExisting } from 'effectively-once/postgres'
declare const tx: pg.PoolClient, res: Response, merchantId: string, clientOrderId: string
declare const INSERT: string, SELECT: string
const order = await madeOrExisting(tx, {
  constraint: 'orders_merchant_id_client_order_id_key',
  make: async () => (await tx.query(INSERT, [merchantId, clientOrderId])).rows[0],
  existing: async () => (await tx.query(SELECT, [merchantId, clientOrderId])).rows[0],
})
res.status(order.kind === 'made' ? 201 : 200).json(order.value)

export {}
