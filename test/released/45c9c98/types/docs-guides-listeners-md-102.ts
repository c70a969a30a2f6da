
import pg from 'pg'
import { createOnce } from 'effectively-once'
import { postgres } from 'effectively-once/postgres'
declare const connectionString: string
const pool = new pg.Pool({ connectionString })
const once = createOnce({ store: postgres(pool) })
import { memoryBroker } from 'effectively-once/testing'
const broker = memoryBroker(), handle = async () => {}, listeners = { sales: { topics: ['order.created.v1'], handle } }
{
await once.listen(listeners, { broker })
}

export {}
