
import pg from 'pg'
import { createOnce } from 'effectively-once'
import { postgres } from 'effectively-once/postgres'
declare const connectionString: string
const pool = new pg.Pool({ connectionString })
const once = createOnce({ store: postgres(pool) })
import type { SignalName } from 'effectively-once'
type Order = { id: string; isExpress: boolean }
type Cart = { id: string }
declare const DAY: number, sendReceipt: (op: import('effectively-once').LiveOp<pg.PoolClient>) => Promise<void>, remind: (op: import('effectively-once').LiveOp<pg.PoolClient>) => Promise<void>
{
const receipt = { key: (order: Order) => order.id, exactScope: 'receipts', handler: sendReceipt }
const usual = once.define('receipt', receipt)
const urgent = once.define('receipt.urgent', { ...receipt, headStartMs: 3_600_000 })

const addReceipt = (order: Order) => (order.isExpress ? urgent : usual).add(order)
}

export {}
