/** A mismatch names the members that differ, and one of them is left out. */
import { randomBytes } from 'node:crypto'
import { createOnce, isOnceError } from 'effectively-once'
import { memory } from 'effectively-once/testing'

const secrets = { current: 'demo', keys: { demo: randomBytes(32) } }
const once = createOnce({ store: memory(), secrets })
const book = () => 'booked'

const operation = { scope: 'transfers', key: 't-7' }
await once.transaction({ ...operation, payload: { cents: 500, sentAt: '10:00:00' } }, book)
const retry = { ...operation, payload: { cents: 500, sentAt: '10:00:07' } }
try {
  await once.transaction(retry, book)
} catch (error) {
  if (!isOnceError(error, 'IDEMPOTENCY_KEY_REUSED')) throw error
  console.log(error.differences) // [ 'sentAt' ]
}

const { replayed } = await once.transaction({ ...retry, ignoreMembers: ['sentAt'] }, book)
console.log(replayed) // true

// Output:
// [ 'sentAt' ]
// true
