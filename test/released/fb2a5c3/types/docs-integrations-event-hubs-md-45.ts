
import pg from 'pg'
import { createOnce } from 'effectively-once'
import { postgres } from 'effectively-once/postgres'
declare const connectionString: string
const pool = new pg.Pool({ connectionString })
const once = createOnce({ store: postgres(pool) })
declare const source: import('effectively-once').Source, handle: () => void
{
once.consumer({ name: 'billing', source, handle, identify: ({ headers }) => headers['message-id'] as string | undefined })
}

export {}
