
import pg from 'pg'
import { createOnce } from 'effectively-once'
import { postgres } from 'effectively-once/postgres'
declare const connectionString: string
const pool = new pg.Pool({ connectionString })
const once = createOnce({ store: postgres(pool) })
import { createOperation } from 'effectively-once/client'
declare const url: string, body: { cents: number }
{
createOperation({ url, body, isAnswer: (response) => response.headers.has('x-request-id') })
}

export {}
