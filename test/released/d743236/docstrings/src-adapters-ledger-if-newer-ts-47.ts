
import pg from 'pg'
import { ifNewer } from 'effectively-once/ledger'
declare const tx: pg.PoolClient, sku: string
const { kind } = await ifNewer(tx, { table: 'stock', key: { sku }, version: { seq: 42n }, set: { quantity: 5 } })

export {}
