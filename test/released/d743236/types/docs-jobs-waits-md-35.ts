
import pg from 'pg'
import { createOnce } from 'effectively-once'
import { postgres } from 'effectively-once/postgres'
declare const connectionString: string
const pool = new pg.Pool({ connectionString })
const once = createOnce({ store: postgres(pool) })
import { type KeyedKind, type LiveOp, type RefundKind, rejected, type SignalName } from 'effectively-once'
declare const DAY: number, op: LiveOp<unknown>
declare const refund: RefundKind, ship: () => Promise<void>, recall: () => Promise<void>
declare const trialEndsAt: string, reminder: KeyedKind<unknown, { expense: string; days: number }, null>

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
