import { createOnce } from 'effectively-once'
import { idempotency, onceOf } from 'effectively-once/express'
import { postgres } from 'effectively-once/postgres'
import express from 'express'

export const TABLES = `create table if not exists orders (id uuid primary key, cents int not null)`

/** In place of your authentication. */
function signIn(req, _res, next) {
  req.user = { id: 'customer-1' }
  next()
}

export function openShop(pool, sendMail) {
  const once = createOnce({ store: postgres(pool) })
  const app = express().use(express.json(), signIn)

  // #region order
  const confirmation = once.define('order.confirm', {
    key: (order) => order.id,
    handler: (op, order) =>
      op.effect('send', {
        request: order,
        call: sendMail, // gets the order and { idempotencyKey, signal }
        delivery: 'keyed', // 'at-least-once' if your client takes no key, like Nodemailer
      }),
  })

  app.post('/orders', idempotency(once, { scope: (req) => req.user.id }), async (req, res) => {
    const { tx, downstreamKey } = onceOf(once, req) // tx: your pg client, in the transaction
    const id = downstreamKey('order') // a UUID that every retry gets, even after a restore
    const insert = 'insert into orders (id, cents) values ($1, $2) returning *'
    const [order] = (await tx.query(insert, [id, req.body.cents])).rows
    await confirmation.add(order) // the job commits with the order
    res.status(201).json(order)
  })
  // #endregion

  return { once, app }
}
