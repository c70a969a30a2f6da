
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
const DECISION: SignalName<'approved' | 'withdrawn'> = 'decision'
const expense = once.define('expense', {
  key: (id: string) => id,
  async handler(op) {
    const decision = await op.waitFor(DECISION, { timeoutMs: 7 * DAY })
    return decision.timedOut ? 'expired' : decision.value
  },
})

const decide = (id: string, value: 'approved' | 'withdrawn') => expense.signal(id, DECISION, value)
}

export {}
