// The tables exist before the application starts: npx --no effectively-once migrate, and your own migrations.
import { createOnce } from 'effectively-once'
import { idempotency } from 'effectively-once/fetch'
import { postgres } from 'effectively-once/postgres'
import pg from 'pg'

const pool = new pg.Pool({ connectionString: process.env.DATABASE_URL })
const once = createOnce({ store: postgres(pool) })
// #region route
// With customers who sign in, their id: scope: (request) => userIdOf(request)
const options = { scope: () => 'shop', operation: 'POST /orders' }

export const POST = idempotency(once, options, async (request, { tx }) => {
  const { cents } = await request.json()
  const { rows } = await tx.query('insert into orders (cents) values ($1) returning id', [cents])
  return Response.json(rows[0], { status: 201 })
})
// #endregion
