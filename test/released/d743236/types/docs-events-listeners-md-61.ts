
import pg from 'pg'
import { createOnce } from 'effectively-once'
import { postgres } from 'effectively-once/postgres'
declare const connectionString: string
const pool = new pg.Pool({ connectionString })
const once = createOnce({ store: postgres(pool) })
const handle = async () => {}

{
await once.listen({
  mail: { retired: ['order.created.v1'] }, // keep `job` here until its last jobs have finished
  sales: { topics: ['order.created.v2'], retired: ['order.created.v1'], handle },
})
}

export {}
