import { createOnce } from 'effectively-once'
import { idempotency, onceOf } from 'effectively-once/express'
import { pglite } from 'effectively-once/pglite'
import { postgres } from 'effectively-once/postgres'
import express, { type Request } from 'express'

declare global {
  namespace Express {
    interface Request {
      user: { id: string }
    }
  }
}

const pool = pglite() // a server: new pg.Pool({ connectionString: process.env.DATABASE_URL })
const once = createOnce({ store: postgres(pool) })
await once.migrate()
await pool.query('create table if not exists orders (id serial primary key, customer text)')

// #region route
const orders = express.Router()
const guard = idempotency(once, {
  scope: (req: Request) => req.user.id, // two customers may use the same key
})
orders.post('/', guard, async (req, res) => {
  const { tx } = onceOf(once, req)
  const insert = 'insert into orders (customer) values ($1) returning id'
  const { rows } = await tx.query(insert, [req.user.id])
  res.status(201).json(rows[0])
})
// #endregion

const app = express()
app.use(express.json())
app.use((req, res, next) => {
  const id = req.get('x-tenant') // in place of your authentication
  if (id === undefined) return res.sendStatus(401)
  req.user = { id }
  next()
})
app.use('/orders', orders)
const port = Number(process.env.PORT ?? 3000)
app.listen(port, '127.0.0.1').on('listening', () => console.log(`http://127.0.0.1:${port}/orders`))
