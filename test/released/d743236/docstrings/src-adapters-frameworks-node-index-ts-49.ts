
import pg from 'pg'
import { createOnce } from 'effectively-once'
import { postgres } from 'effectively-once/postgres'
declare const connectionString: string
const pool = new pg.Pool({ connectionString })
const once = createOnce({ store: postgres(pool) })
import http from 'node:http'
import { idempotency } from 'effectively-once/node'
const tenantOf = () => 'acme'
const createOrder = idempotency(once, { scope: tenantOf, operation: 'POST /orders' }, async (req, res, { tx }) => {
  const { rows } = await tx.query('insert into orders default values returning id')
  res.writeHead(201, { 'content-type': 'application/json' }).end(JSON.stringify(rows[0]))
})
http.createServer(createOrder).listen(8080)

export {}
