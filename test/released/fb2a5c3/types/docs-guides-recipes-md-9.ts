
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
const reminder = once.define('cart.remind', { key: (cart: Cart) => cart.id, handler: remind })

const onChange = (cart: Cart) => reminder.add(cart, { whenExists: 'latest', delayMs: 600_000 })
}

export {}
