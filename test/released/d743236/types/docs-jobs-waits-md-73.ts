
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
for (const days of [1, 3, 7]) {
  const approval = await op.waitFor('approved', { timeoutMs: days * DAY, keepOpen: days < 7 })
  if (!approval.timedOut) break
  await op.transaction('remind', () => reminder.add({ expense: op.key, days }))
}
}

export {}
