
import pg from 'pg'
import { createOnce } from 'effectively-once'
import { postgres } from 'effectively-once/postgres'
declare const connectionString: string
const pool = new pg.Pool({ connectionString })
const once = createOnce({ store: postgres(pool) })
import type { EffectOptions, LiveOp } from 'effectively-once'
type Call = (of: string) => EffectOptions<string, { id: string }>
declare const op: LiveOp<unknown>, order: string, chargeOf: Call, refundOf: Call
{
const charge = await op.effect('charge', chargeOf(order))
op.onRejected('refund', () => op.effect('refund', refundOf(charge.id)))
}

export {}
