/** Two letters whose answers are lost, at a service without keys. A person and a webhook supply the results. */
import { createOnce, found, isOnceError } from 'effectively-once'
import { pglite } from 'effectively-once/pglite'
import { postgres } from 'effectively-once/postgres'
import { fakeProvider } from 'effectively-once/testing'

const pool = pglite() // a server: new pg.Pool({ connectionString: process.env.DATABASE_URL })
const once = createOnce({ store: postgres(pool), errorDetails: true })
await once.migrate()
await using letters = await fakeProvider({ keys: 'none' }) // prints and posts letters

let sentKey = ''
async function send(order: string) {
  const operation = { scope: ['shop', 'letters'], key: order, payload: null }
  try {
    const { value } = await once.run(operation, (op) =>
      op.effect('post', {
        request: { reference: order },
        call: async (request, { idempotencyKey, signal }) => {
          sentKey = idempotencyKey
          const init = { method: 'POST', body: JSON.stringify(request), signal }
          const response = await fetch(`${letters.url}/letters`, init)
          return (response.ok ? await response.json() : response) as { id: string }
        },
        delivery: 'at-most-once',
      }),
    )
    console.log(order, value)
  } catch (error) {
    console.log(order, isOnceError(error) ? error.code : error)
  }
}

letters.fault({ kind: 'answerLost', times: 2 }) // both letters are posted, and both answers are lost
await send('order-7')
await send('order-7') // is not posted again

// #region person
const letter = { scope: ['shop', 'letters'], key: 'order-7', effect: 'post' }
const proof = { actor: 'ann', reason: 'it is in the book of the mail room', checkEvidence: true }
const answer = await once.admin.resolve(letter, found({ id: 'letter-1' }), proof)
if (answer !== 'resolved') throw new Error(`The proof was not stored: ${answer}`)
// #endregion
await send('order-7')

await send('order-8')
type ProviderEvent = {
  id: string
  type: string
  request: { idempotency_key: string | null } | null
  data: { object: { id: string } }
}
// #region webhook
async function onWebhook(event: ProviderEvent) {
  const providerKey = event.request?.idempotency_key
  if (event.type !== 'letter.posted' || !providerKey) return
  const result = { id: event.data.object.id }
  await once.admin.resolve({ providerKey }, found(result), { actor: 'webhook', reason: event.id })
}
// #endregion
await onWebhook({
  id: 'evt_1',
  type: 'letter.posted',
  request: { idempotency_key: sentKey },
  data: { object: { id: 'letter-2' } },
})
await send('order-8')
console.log('letters:', letters.count())
await once.stop()
await pool.end()

// Output:
// order-7 OUTCOME_UNKNOWN
// order-7 OUTCOME_UNKNOWN
// order-7 { id: 'letter-1' }
// order-8 OUTCOME_UNKNOWN
// order-8 { id: 'letter-2' }
// letters: 2
