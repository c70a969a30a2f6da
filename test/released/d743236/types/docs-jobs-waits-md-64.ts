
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
await op.sleepUntil('trial', new Date(trialEndsAt))
await op.waitFor('upgraded', { until: new Date(trialEndsAt) })
}

export {}
