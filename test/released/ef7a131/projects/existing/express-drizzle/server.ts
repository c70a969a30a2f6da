import { idempotency } from 'effectively-once/express'
import express, { type Request, type RequestHandler } from 'express'
import { db, once } from './db.ts'
import { items, orders } from './schema.ts'

declare global {
  namespace Express {
    interface Request {
      user: { id: string }
    }
  }
}

/** Stands for your authentication. */
const signIn: RequestHandler = (req, _res, next) => {
  req.user = { id: 'ada' }
  next()
}

const app = express().use(express.json())

// #region route
const guard = idempotency(once, { scope: (req: Request) => req.user.id })

app.post('/orders', signIn, guard, async (req, res) => {
  const [order] = await db.insert(orders).values({ customer: req.user.id }).returning()
  for (const article of req.body.articles) {
    await db.insert(items).values({ orderId: order!.id, article })
  }
  res.status(201).json(order)
})
// #endregion

app.listen(Number(process.env.PORT ?? 3000), '127.0.0.1')
