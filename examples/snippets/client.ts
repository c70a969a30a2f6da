/** A client that sends one order until there is an answer, also after a restart. */
import { createOperation, resumeOperations } from 'effectively-once/client'
import { fileStorage } from 'effectively-once/client/file'
import { fakeProvider } from 'effectively-once/testing'

await using service = await fakeProvider() // stands for a service that recognises keys
service.fault({ kind: 'answerLost' }) // it places the order, and its answer is lost

const storage = fileStorage({ folder: `${process.env.TMPDIR ?? '/tmp'}/pending-${process.pid}` })
const token = () => 'secret'

// #region send
const send = createOperation({
  url: `${service.url}/orders`,
  body: { reference: 'order-7', amount: 4200 },
  storage,
  owner: 'user-1', // the signed-in user
  attemptHeaders: () => ({ authorization: `Bearer ${token()}` }), // called before each attempt
})
// #endregion

const result = await send()
switch (result.state) {
  case 'completed': {
    const order = (await result.response.json()) as { reference: string }
    console.log('placed', order.reference, 'replayed:', result.replayed)
    break
  }
  case 'refused':
    console.log('refused', result.status, result.problem?.title)
    break
  case 'unknown':
    console.log('We do not know yet whether your order was placed. Please do not send it again.')
    break
  case 'gaveUp':
    console.log('no answer yet:', result.reason)
}

service.fault({ kind: 'silentBefore' }) // the service does not answer, and the user signs out

const session = new AbortController()
const next = createOperation({
  url: `${service.url}/orders`,
  body: { reference: 'order-8', amount: 900 },
  storage,
  owner: 'user-1',
  label: 'order 8',
})
const sending = next({ signal: session.signal })
const signOut = () => session.abort() // stops sending; the order stays in the storage

await service.waitFor(({ requests }) => requests.length === 3) // the request is on its way
signOut()
console.log((await sending).state)

// #region resume
const { results, failed, unknown, others, unreadable } = await resumeOperations({
  storage,
  owner: 'user-1', // the same user is back
  origins: [service.url],
  attemptHeaders: () => ({ authorization: `Bearer ${token()}` }),
  onAnswer: async (answer) => {
    if (answer.state !== 'completed') return
    const { reference } = (await answer.response.json()) as { reference: string }
    console.log('keep', reference)
  },
})
// #endregion
for (const { operation, result } of results) console.log(operation.label, result.state)
for (const operation of unknown) console.log('look it up:', operation.label)
for (const { owner } of others) console.log('waits until this user is back:', owner)
for (const entry of [...unreadable, ...failed]) console.error(entry)
console.log('orders:', service.count())

// Output:
// placed order-7 replayed: true
// gaveUp
// keep order-8
// order 8 completed
// orders: 2
