/** A job and a request come again after their records were purged. Neither runs before a person has looked at it. */
import { createOnce, isOnceError } from 'effectively-once'
import { pglite } from 'effectively-once/pglite'
import { postgres } from 'effectively-once/postgres'

const pool = pglite() // a server: new pg.Pool({ connectionString: process.env.DATABASE_URL })

const DAY = 86_400_000

// #region horizon
const once = createOnce({
  store: postgres(pool),
  horizon: {
    clientOfflineMs: { days: 14 }, // our app sends stored requests when it is online again
    resubmitMs: { days: 45 }, // support resubmits dead letters for up to 45 days
  },
  // #endregion
  onEvent: ({ code }) => console.log('warning:', code),
  // #region horizon
})
// #endregion

const refund = once.define('refund', {
  key: ({ id }: { id: string; cents: number }) => id,
  retentionMs: { days: 60 }, // without it: 45 days
  whenExpired: 'keep',
  handler: (_op, { cents }) => console.log('refunded', cents),
})

for (const { entryPoint, retentionMs, horizonMs } of await once.admin.horizons()) {
  console.log(entryPoint, 'remembers', retentionMs / DAY, 'days and needs', horizonMs / DAY)
}

await once.migrate()
const worker = await once.work()

// #region job
const ulid = '01ARZ3NDEKTSV4RRFFQ69G5FAV' // made in 2016
await refund.add({ id: ulid, cents: 4200 })

for (const { id, key, state, reason } of await once.admin.unfinished()) {
  console.log(key, state, reason)
  await once.admin.redrive({ id }, { actor: 'ann', reason: 'no such refund in the books' })
}
// #endregion
await worker.drain()
await worker.stop()

// #region refuse
const madeAt = new Date('2020-03-01') // for a key without a time of its own
const order = { scope: 'shop', key: 'cart-7', madeAt, payload: { cents: 900 } }
try {
  await once.transaction(order, () => 'placed', {
    retentionMs: { days: 60 },
    whenExpired: 'refuse',
  })
} catch (error) {
  if (!isOnceError(error, 'KEY_EXPIRED')) throw error
  console.log('too old: check whether the order exists')
}
// #endregion
await pool.end()

// Output:
// Job "refund" remembers 60 days and needs 45
// warning: expired-kept
// 01ARZ3NDEKTSV4RRFFQ69G5FAV parked expired
// refunded 4200
// too old: check whether the order exists
