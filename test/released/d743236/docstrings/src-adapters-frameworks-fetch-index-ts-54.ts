
import pg from 'pg'
import { createOnce } from 'effectively-once'
import { postgres } from 'effectively-once/postgres'
declare const connectionString: string
const pool = new pg.Pool({ connectionString })
const once = createOnce({ store: postgres(pool) })
import { idempotency } from 'effectively-once/fetch'
const tenantOf = () => 'acme'
export const POST = idempotency(once, { scope: tenantOf, operation: 'POST /orders' }, async (request, { tx }) => {
  const { rows } = await tx.query('insert into orders default values returning id')
  return Response.json(rows[0], { status: 201 })
})

export {}
