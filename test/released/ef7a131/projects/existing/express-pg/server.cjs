const express = require('express')
const db = require('./db.cjs')

// Stands for your authentication.
function signIn(req, _res, next) {
  req.user = { id: 'ada' }
  next()
}

async function createOrder(req, res) {
  const { rows } = await db.pool.query('insert into orders (customer) values ($1) returning id', [req.user.id])
  for (const article of req.body.articles) {
    await db.pool.query('insert into items (order_id, article) values ($1, $2)', [rows[0].id, article])
  }
  res.status(201).json(rows[0])
}

const app = express().use(express.json())

// #region route
const { idempotency } = require('effectively-once/express') // added
const guard = idempotency(db.once, { scope: (req) => req.user.id, required: false }) // added

// removed: app.post('/orders', signIn, createOrder)
app.post('/orders', signIn, guard, createOrder) // added
// #endregion

app.listen(process.env.PORT ?? 3000, '127.0.0.1')
