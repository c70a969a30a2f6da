/** When two payloads count as the same. */
import { fingerprint, requestFingerprint } from 'effectively-once'

const same = (a: { value: Uint8Array }, b: { value: Uint8Array }) =>
  Buffer.from(a.value).equals(Buffer.from(b.value))

const first = fingerprint({ order: 'o-7', amount: 42 })
console.log(same(first, fingerprint({ amount: 42.0, order: 'o-7' }))) // true
console.log(same(first, fingerprint({ order: 'o-7', amount: '42' }))) // false

const request = (body: string, traceparent: string) =>
  requestFingerprint(
    {
      method: 'POST',
      target: '/orders?dryRun=false',
      headers: { 'content-type': 'application/json', 'api-version': '2', traceparent },
      body: Buffer.from(body),
    },
    { headers: ['api-version'] }, // headers that change what the request means
  )
const attempt = request('{"amount":42,"currency":"EUR"}', '00-4bf9-01')
console.log(same(attempt, request('{ "currency": "EUR", "amount": 42.0 }', '00-1111-01'))) // true

type Transfer = { from: string; to: string; cents: number; sentAt: string }
const intent = ({ from, to, cents }: Transfer) => ({ from, to, cents })

const transfer = { from: 'a', to: 'b', cents: 500, sentAt: '2026-05-01T10:00:00Z' }
const retry = { ...transfer, sentAt: '2026-05-01T10:00:07Z' }
console.log(same(fingerprint(intent(transfer)), fingerprint(intent(retry)))) // true

// Output:
// true
// false
// true
// true
