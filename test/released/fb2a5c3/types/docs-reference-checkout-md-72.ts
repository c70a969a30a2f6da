import { type CallContext, providers } from 'effectively-once'
import { custom } from 'effectively-once/webhooks'

// In place of 'stripeV1'. Built in are also 'paypal', 'adyen', 'square', 'braintree', 'mollie' and 'gocardless'.
export const provider = { ...providers.generic, name: 'acme-pay', keyLifetimeMs: 86_400_000 }

export async function call(request: object, { idempotencyKey, signal }: CallContext) {
  const headers = { 'content-type': 'application/json', 'idempotency-key': idempotencyKey }
  const init = { method: 'POST', headers, body: JSON.stringify(request), signal }
  const response = await fetch('https://acme-pay.example/payments', init)
  // Return a failed Response itself: the effect reads its status and its Retry-After.
  return (response.ok ? await response.json() : response) as { id: string }
}

export const from = custom({
  name: 'acme-pay',
  secrets: process.env.ACME_WEBHOOK_SECRET,
  signature: { header: 'x-signature', prefix: 'sha256=' }, // HMAC-SHA256 of the body, in hex
  id: ({ payload }) => payload.id,
  type: ({ payload }) => payload.type,
})

export {}
