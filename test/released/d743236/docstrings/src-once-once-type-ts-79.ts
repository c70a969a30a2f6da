
import pg from 'pg'
import { createOnce } from 'effectively-once'
import { postgres } from 'effectively-once/postgres'
declare const connectionString: string
const pool = new pg.Pool({ connectionString })
const once = createOnce({ store: postgres(pool) })
const operation = { scope: 'orders.create', key: 'tap-1', payload: { cents: 4200 } }
const { value, replayed } = await once.transaction(operation, async ({ tx }) => {
  const { rows } = await tx.query<{ id: number }>('insert into orders (cents) values ($1) returning id', [4200])
  return rows[0]
})

export {}
