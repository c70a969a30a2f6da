
import postgres from 'postgres'
import { createOnce } from 'effectively-once'
import { guardedSql, postgresJs } from 'effectively-once/postgres-js'
declare const url: string
const sql = guardedSql(postgres(url))
const once = createOnce({ store: postgresJs(sql) })

export {}
