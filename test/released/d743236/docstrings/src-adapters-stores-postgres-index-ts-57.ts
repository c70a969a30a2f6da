
import pg from 'pg'
import { postgres } from 'effectively-once/postgres'
declare const connectionString: string
const store = postgres(new pg.Pool({ connectionString, pipeline: true }))

export {}
