import { randomUUID } from 'node:crypto'
import { once as happens } from 'node:events'
import type { AddressInfo } from 'node:net'
import { createOnce } from 'effectively-once'
import { idempotency, onceOf } from 'effectively-once/express'
import { pglite } from 'effectively-once/pglite'
import { postgres } from 'effectively-once/postgres'
import express from 'express'

const pool = pglite()
const once = createOnce({ store: postgres(pool) })
await once.migrate()
await pool.query('create table payments (id serial primary key, cents int)')

const scope = () => 7 // yours: (req) => req.user.id
const app = express()

// #region form
const paymentForm = (key: string, message = '', cents = '') => `<p>${message}</p>
  <form method="post" action="/payments">
    <input type="hidden" name="idempotency_key" value="${key}">
    <input name="cents" value="${Number(cents) || ''}"> <button>Pay</button>
  </form>`

app.get('/payments/new', (_req, res) => {
  res.set('Cache-Control', 'private, no-cache')
  res.send(paymentForm(randomUUID())) // a new key each time the form is opened
})

const guard = idempotency(once, { scope, form: true })
app.post('/payments', express.urlencoded(), guard, async (req, res) => {
  const { tx, key } = onceOf(once, req)
  const cents = Number(req.body.cents)
  if (!Number.isInteger(cents) || cents <= 0) {
    res.status(422).send(paymentForm(String(key), 'Enter an amount.')) // the same key
    return
  }
  const insert = 'insert into payments (cents) values ($1) returning id'
  const { rows } = await tx.query(insert, [cents])
  res.redirect(303, `/payments/${rows[0].id}`)
})
// #endregion

// #region page
const withOwnPage = idempotency(once, {
  scope,
  form: {
    page: ({ code, key, fields }) => {
      if (code !== 'IDEMPOTENCY_KEY_REUSED' || key === undefined) return undefined // the default page
      return paymentForm(key, 'You have paid with this form. Pay again?', fields.get('cents') ?? '')
    },
  },
})
// #endregion

// #region elsewhere
const byHeader = idempotency(once, { scope, keyFrom: { header: 'X-Request-Token' } })
const byField = idempotency(once, { scope, keyFrom: { field: 'meta.requestId' } })
// #endregion

for (const [name, other] of Object.entries({ withOwnPage, byHeader, byField })) {
  app.post(`/${name}`, other, async (req, res) => {
    const insert = 'insert into payments default values returning id'
    const { rows } = await onceOf(once, req).tx.query(insert)
    res.redirect(303, `/payments/${rows[0].id}`)
  })
}

const server = app.listen(0, '127.0.0.1')
await happens(server, 'listening')
const origin = `http://127.0.0.1:${(server.address() as AddressInfo).port}`

async function post(path: string, init: RequestInit): Promise<string> {
  const response = await fetch(origin + path, { method: 'POST', redirect: 'manual', ...init })
  const sentence = /<(?:h1|p)>(.*?)</.exec(await response.text())?.[1]
  return `${response.status} ${response.headers.get('location') ?? sentence}`
}

const page = await (await fetch(`${origin}/payments/new`)).text()
const key = /value="(.*?)"/.exec(page)?.[1] ?? ''
const submit = (cents: string, path = '/payments') =>
  post(path, { body: new URLSearchParams({ idempotency_key: key, cents }) })

console.log('no amount:', await submit(''))
console.log('double click:', ...(await Promise.all([submit('4200'), submit('4200')])))
console.log('back, other amount:', await submit('900'))
console.log('own page:', await submit('1', '/withOwnPage'), await submit('2', '/withOwnPage'))
const headers = { 'x-request-token': key }
console.log('header:', await post('/byHeader', { headers }), await post('/byHeader', { headers }))
const body = JSON.stringify({ meta: { requestId: key } })
console.log('field:', await post('/byField', { body }), await post('/byField', { body }))
server.close()
await pool.end()

// Output:
// no amount: 422 Enter an amount.
// double click: 303 /payments/1 303 /payments/1
// back, other amount: 422 This form was sent before
// own page: 303 /payments/2 422 You have paid with this form. Pay again?
// header: 303 /payments/3 303 /payments/3
// field: 303 /payments/4 303 /payments/4
