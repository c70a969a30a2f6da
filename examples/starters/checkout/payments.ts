/** The shop's calls to Stripe. The first three are the options of an `op.effect`. */
import { type EffectOptions, found, notApplied } from 'effectively-once'
import Stripe from 'stripe'

// #region client
// The SDK's default HTTP client repeats a call after a reset connection, even with 0 retries.
const CLIENT = { maxNetworkRetries: 0, httpClient: Stripe.createFetchHttpClient(), timeout: 20_000, telemetry: false }
// #endregion

export function standInClient(url: string): Stripe {
  return new Stripe('sk_test_dummy', { ...CLIENT, protocol: 'http', host: '127.0.0.1', port: new URL(url).port })
}

export function testModeClient(key: string): Stripe {
  if (!key.startsWith('sk_test_')) throw new TypeError('This example takes only a test key: sk_test_...')
  return new Stripe(key, CLIENT)
}

export type Payments = ReturnType<typeof paymentsAt>

export function paymentsAt(stripe: Stripe) {
  type Call<Request, Result = { id: string }> = EffectOptions<Request, Result>

  // `satisfies` lets the compiler check that `keep` returns the `id` that `undo` needs.
  // #region open
  const open = (order: string, amount: number) =>
    ({
      // A card answers within the hold. A direct debit takes days, and would always be refunded.
      request: { amount, currency: 'eur', allowed_payment_method_types: ['card'], metadata: { seat_order: order } },
      facts: { amount, currency: 'EUR', reference: order, direction: 'in' },
      // A second PaymentIntent does no harm, because the customer gets the secret of only one.
      delivery: 'at-least-once',
      provider: 'stripeV1',
      call: (request, { idempotencyKey }) => stripe.paymentIntents.create(request, { idempotencyKey }),
      keep: ({ id }) => ({ id }), // the client secret is not stored
    }) satisfies Call<Stripe.PaymentIntentCreateParams>
  // #endregion

  // #region refund
  /** Cancels the payment if that is still possible, and returns its state. */
  const close = (payment: string): Call<string, { status: string; amount: number }> => ({
    request: payment,
    delivery: 'at-least-once',
    provider: 'stripeV1',
    call: (id) =>
      stripe.paymentIntents.cancel(id).catch((error) => {
        if (error.code !== 'payment_intent_unexpected_state') throw error
        return stripe.paymentIntents.retrieve(id)
      }),
    keep: ({ status, amount }) => ({ status, amount }),
  })

  const refund = (payment: string, amount: number): Call<Stripe.RefundCreateParams> => ({
    request: { payment_intent: payment, amount, metadata: { cause: 'no-seat' } },
    facts: { amount, currency: 'EUR', reference: payment, direction: 'refund' },
    delivery: 'keyed',
    provider: 'stripeV1',
    call: (request, { idempotencyKey }) => stripe.refunds.create(request, { idempotencyKey }),
    keep: ({ id }) => ({ id }),
    async reconcile() {
      for await (const { id, metadata } of stripe.refunds.list({ payment_intent: payment })) {
        if (metadata?.cause === 'no-seat') return found({ id })
      }
      return notApplied()
    },
  })
  // #endregion

  const secretOf = async (payment: string) => (await stripe.paymentIntents.retrieve(payment)).client_secret
  /** A thin event has only the payment's id. */
  const orderOf = async (payment: string) => (await stripe.paymentIntents.retrieve(payment)).metadata.seat_order
  const paymentOf = async (refund: string) => (await stripe.refunds.retrieve(refund)).payment_intent as string

  return { open, close, refund, secretOf, orderOf, paymentOf }
}
