
import { createOnce } from 'effectively-once'
import { pglite } from 'effectively-once/pglite'
import { postgres } from 'effectively-once/postgres'
const pool = pglite('./data')
const once = createOnce({ store: postgres(pool) })

export {}
