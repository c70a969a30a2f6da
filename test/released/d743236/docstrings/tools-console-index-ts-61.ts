
import pg from 'pg'
import { createOnce } from 'effectively-once'
import { postgres } from 'effectively-once/postgres'
declare const connectionString: string
const pool = new pg.Pool({ connectionString })
const once = createOnce({ store: postgres(pool) })
import type { Express, Request } from 'express'
import { operatorConsole } from 'effectively-once/console'
declare global { namespace Express { interface Request { staff?: { email: string } } } }
declare const app: Express
const operations = operatorConsole(once, {
  authorize: ({ staff }: Request) => staff && { name: staff.email, role: 'operator' },
})
app.use('/operations', operations)

export {}
