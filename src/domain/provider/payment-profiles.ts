/**
 * Profiles of payment providers, from their documentation. Where a provider is silent, the profile is cautious: keys
 * are short, lifetimes are the shortest published, and an ambiguous answer is read in the way that causes no second
 * call.
 *
 * @module
 */

import { DAY_MS, HOUR_MS } from '../../shared/time-units.ts'
import type { AnswerRule, PaymentObject, ProviderProfile } from './profile.ts'

const REPLAYED = { name: 'idempotent-replayed', value: 'true' }

const STRIPE_KEYS = 'https://docs.stripe.com/api/idempotent_requests'
const STRIPE_ERRORS = 'https://docs.stripe.com/error-low-level'
/** 402 is the status of every valid request that failed, also of a refund. */
const STRIPE_DECLINES = {
  codes: ['card_error', 'card_declined'],
  except: ['invalid_request_error', 'balance_insufficient'],
}
const STRIPE_RULES: readonly AnswerRule[] = [
  { kind: 'inProgress', codes: ['idempotency_key_in_use'] },
  { kind: 'mismatch', codes: ['idempotency_error'] },
  { kind: 'inProgress', status: 409 },
  { kind: 'transient', status: 429 },
  { kind: 'transient', status: 400, codes: ['rate_limit'] },
  // A service behind Stripe has failed, perhaps after it acted.
  { kind: 'ambiguous', status: 424 },
  // The header advises a retry with the key. It does not say that nothing happened, and neither does `false`.
  { kind: 'ambiguous', status: [400, 499], header: { name: 'stripe-should-retry', value: 'true' } },
]
const STRIPE_PAYMENT_INTENT: PaymentObject = {
  title: 'PaymentIntent',
  idPrefix: 'pi_',
  paidStatus: 'succeeded',
  heldStatus: 'requires_capture',
  openStatuses: ['requires_action', 'processing'],
  statusFields: ['status', 'client_secret', 'next_action', 'amount_received'],
}

export const stripeV1: ProviderProfile = {
  name: 'stripe-v1',
  title: 'Stripe API v1',
  key: { in: 'header', name: 'Idempotency-Key', lengthMax: 255, charset: 'visible-ascii' },
  keyLifetimeMs: DAY_MS,
  storedFailures: 'replays',
  replays: 'first',
  replayMarker: REPLAYED,
  codesAt: ['error.code', 'error.type', 'error.decline_code'],
  declines: STRIPE_DECLINES,
  paymentObject: STRIPE_PAYMENT_INTENT,
  refusedIdAt: ['error.payment_intent.id', 'error.setup_intent.id', 'error.charge'],
  rules: [
    { kind: 'storedFailure', status: 424, header: REPLAYED },
    ...STRIPE_RULES,
    // A card is declined only when the request is executed, so no earlier call with this key succeeded.
    { kind: 'refused', status: 402, decides: 'effect' },
  ],
  lookUp: {
    by: 'reference',
    how: 'Put your operation into `metadata`, then list objects created since the first attempt and compare. Search results lag by seconds, so a missing result proves nothing.',
  },
  notes: [
    'A 500 is stored once execution began, and every repeat gets it: look up what happened, then use a new key only if it did not.',
    'Invalid parameters, conflicts, 401 and 429 are answered before the key is looked up and are not stored.',
    'Keys count per account and mode (live, test).',
  ],
  sources: [
    { fact: 'header, length, at least 24 hours, 500s are replayed, parameters are compared', at: STRIPE_KEYS },
    {
      fact: 'Idempotent-Replayed; Stripe-Should-Retry; what is decided before the key; 409 for a running request',
      at: STRIPE_ERRORS,
    },
    {
      fact: 'idempotency_error, idempotency_key_in_use, card_error, 402, 424',
      at: 'https://docs.stripe.com/api/errors',
    },
  ],
}

export const stripeV2: ProviderProfile = {
  name: 'stripe-v2',
  title: 'Stripe API v2',
  key: { in: 'header', name: 'Idempotency-Key', lengthMax: 255, charset: 'visible-ascii' },
  keyLifetimeMs: 30 * DAY_MS,
  storedFailures: 'continues',
  replays: 'current',
  codesAt: ['error.code', 'error.type'],
  declines: STRIPE_DECLINES,
  rules: STRIPE_RULES,
  lookUp: {
    by: 'key',
    how: 'Repeat the request with the same key: finished work is not repeated, unfinished work is continued.',
  },
  notes: [
    'A failed request is continued by a repeat with the same key, so its answer may change from failure to success.',
  ],
  sources: [
    { fact: 'successes are not repeated, failures are continued', at: STRIPE_KEYS },
    { fact: '30 days', at: 'https://docs.stripe.com/api-v2-overview#idempotency' },
  ],
}

export const paypal: ProviderProfile = {
  name: 'paypal',
  title: 'PayPal REST',
  key: { in: 'header', name: 'PayPal-Request-Id', lengthMax: 108, charset: 'visible-ascii' },
  keyLifetimeMs: 3 * HOUR_MS,
  storedFailures: 'continues',
  replays: 'current',
  codesAt: ['name', 'details.*.issue'],
  declines: {
    codes: [
      'INSTRUMENT_DECLINED',
      'PAYMENT_SOURCE_DECLINED_BY_PROCESSOR',
      'PAYMENT_SOURCE_CANNOT_BE_USED',
      'CARD_EXPIRED',
      'REFERENCED_CARD_EXPIRED',
      'MAX_NUMBER_OF_PAYMENT_ATTEMPTS_EXCEEDED',
      'PAYMENT_DENIED',
      'PAYER_CANNOT_PAY',
      'TRANSACTION_REFUSED',
      'REDIRECT_PAYER_FOR_ALTERNATE_FUNDING',
    ],
  },
  // An order is COMPLETED even if its payment has failed. The server SDK renames the fields.
  declinedResult: {
    at: [
      'purchase_units.*.payments.captures.*.status',
      'purchase_units.*.payments.authorizations.*.status',
      'purchaseUnits.*.payments.captures.*.status',
      'purchaseUnits.*.payments.authorizations.*.status',
      'status',
    ],
    statuses: ['DECLINED', 'FAILED', 'DENIED'],
  },
  rules: [
    { kind: 'inProgress', codes: ['PREVIOUS_REQUEST_IN_PROGRESS'] },
    { kind: 'mismatch', codes: ['DUPLICATE_REQUEST_ID', 'PAYPAL_REQUEST_ID_PREVIOUSLY_USED'] },
    { kind: 'transient', codes: ['RATE_LIMIT_REACHED'] },
  ],
  lookUp: {
    by: 'key',
    how: 'Repeat with the same id inside its time, or read the order or payment; put your reference into `custom_id` or `invoice_id` and search transactions by it.',
  },
  notes: [
    'The id is kept 3 hours by the vault, 6 by orders (72 on request), 45 days by refunds: the shortest is assumed. Give `keyLifetimeMs` for the API that you call.',
    'A repeat gets the latest status, not the first answer: a payment may be refunded by now.',
    'Not every API takes the id. Payouts are identified by `sender_batch_id`.',
  ],
  sources: [
    {
      fact: 'header, latest status, the second of two at once may fail',
      at: 'https://developer.paypal.com/reference/guidelines/idempotency/',
    },
    { fact: 'declines', at: 'https://github.com/paypal/paypal-rest-api-specifications' },
    { fact: 'length and times', at: 'https://developer.paypal.com/api/rest/requests/' },
    {
      fact: 'PAYPAL_REQUEST_ID_PREVIOUSLY_USED',
      at: 'https://developer.paypal.com/api/payment-tokens/v3/errors/paypal_request_id_previously_used',
    },
  ],
}

export const adyen: ProviderProfile = {
  name: 'adyen',
  title: 'Adyen',
  key: { in: 'header', name: 'Idempotency-Key', lengthMax: 64, charset: 'visible-ascii' },
  keyLifetimeMs: 7 * DAY_MS,
  storedFailures: 'unknown',
  replays: 'first',
  // The header names the key in every answer to a request that had one, so it marks no replay.
  codesAt: ['errorCode'],
  // A card number or a security code that cannot be right.
  declines: { codes: ['101', '102', '103'] },
  declinedResult: { at: ['resultCode'], statuses: ['Refused', 'Error'], chargeStatuses: ['Cancelled'] },
  rules: [
    { kind: 'inProgress', codes: ['704'] },
    { kind: 'transient', status: [400, 499], header: { name: 'transient-error', value: 'true' } },
  ],
  lookUp: {
    by: 'reference',
    how: 'Webhooks carry `merchantReference` and `pspReference`; without one, look the reference up in the Customer Area or in reports.',
  },
  notes: [
    'The pages have named 7 and 31 days: the shorter is taken.',
    'Keys are kept per company account and per region: a repeat must go to the same region.',
    'A refusal by the bank is an answer of success with `resultCode: Refused`. It is recognised if the call has `facts.direction`.',
  ],
  sources: [
    {
      fact: 'header, 64 characters, validity, 704, transient-error',
      at: 'https://docs.adyen.com/development-resources/api-idempotency/',
    },
    {
      fact: 'final result codes',
      at: 'https://docs.adyen.com/online-payments/build-your-integration/payment-result-codes',
    },
    { fact: '101 to 103', at: 'https://docs.adyen.com/development-resources/error-codes' },
  ],
}

export const mollie: ProviderProfile = {
  name: 'mollie',
  title: 'Mollie',
  key: { in: 'header', name: 'Idempotency-Key', lengthMax: 64, charset: 'bare' },
  keyLifetimeMs: HOUR_MS,
  storedFailures: 'unknown',
  replays: 'first',
  replayMarker: REPLAYED,
  // Errors have no code, and their `detail` may quote the request.
  codesAt: ['title', 'field'],
  codesInText: { at: 'detail', phrases: ['duplicate refund'] },
  declinedResult: { at: ['status'], statuses: ['failed'], chargeStatuses: ['canceled', 'expired'] },
  paymentObject: {
    title: 'Mollie payment',
    idPrefix: 'tr_',
    paidStatus: 'paid',
    heldStatus: 'authorized',
    openStatuses: ['open', 'pending'],
    statusFields: ['status', '_links'],
  },
  rules: [
    // Nothing tells a reused key from an unreadable request. Invalid fields get 422.
    { kind: 'mismatch', status: 400 },
    // The equal refund may be our own: that of a lost attempt, or of a 5xx that the SDK has repeated by itself. So not even
    // a replay of this answer ends a doubt, and waiting until Mollie accepts the call could refund twice.
    { kind: 'refused', status: 409, codes: ['duplicate refund'], decides: 'attempt' },
  ],
  lookUp: {
    by: 'list',
    how: 'Put a reference for this one call into `metadata`, then list the payments of the customer, or the refunds of the payment, and compare.',
  },
  notes: [
    'Keys last one hour, so a longer outage needs `reconcile`.',
    'A payment that fails at once is an answer of success with `status: failed`. It is recognised if the call has `facts.direction`.',
    '`@mollie/api-client` repeats a 5xx by itself, so pass it `idempotencyKey`.',
    'A second refund of the same amount on one payment is refused for an hour. Check the refunds, and redrive the job later.',
    'The longest key is not published; 64 characters are assumed.',
  ],
  sources: [
    { fact: '409 for a duplicate refund', at: 'https://docs.mollie.com/reference/create-refund' },
    { fact: 'duplicates are refused for an hour', at: 'https://github.com/mollie/mollie-api-node/issues/256' },
    {
      fact: 'header, one hour, Idempotent-Replayed, 400 for another request, 409 for a running one',
      at: 'https://docs.mollie.com/reference/api-idempotency',
    },
    { fact: 'fields of errors, states of payments, retries', at: 'https://github.com/mollie/mollie-api-node' },
  ],
}

export const square: ProviderProfile = {
  name: 'square',
  title: 'Square',
  key: { in: 'body', name: 'idempotency_key', lengthMax: 45, charset: 'visible-ascii' },
  storedFailures: 'unknown',
  replays: 'first',
  codesAt: ['errors.*.code', 'errors.*.category'],
  declines: {
    codes: ['PAYMENT_METHOD_ERROR'],
    except: [
      'REFUND_ERROR',
      // These have the category of a decline, but their cause is the request, the seller's account or Square.
      'INVALID_FEES',
      'PAYMENT_AMOUNT_MISMATCH',
      'INVALID_LOCATION',
      'INSUFFICIENT_PERMISSIONS',
      'PAYMENT_LIMIT_EXCEEDED',
      'TEMPORARY_ERROR',
    ],
  },
  rules: [
    { kind: 'mismatch', codes: ['IDEMPOTENCY_KEY_REUSED'] },
    { kind: 'transient', codes: ['RATE_LIMITED'] },
    { kind: 'refused', status: [400, 499], codes: ['PAYMENT_METHOD_ERROR'], decides: 'effect' },
  ],
  lookUp: {
    by: 'list',
    how: 'Put your reference into `reference_id`, then list payments since the first attempt and compare.',
  },
  notes: [
    'Several APIs allow 45 characters, others more; behaviour differs between APIs.',
    'How long keys are kept is not published.',
  ],
  sources: [
    {
      fact: 'body member, first success is repeated, error for another request',
      at: 'https://developer.squareup.com/docs/build-basics/common-api-patterns/idempotency',
    },
    { fact: 'declines', at: 'https://github.com/square/connect-api-specification' },
  ],
}

export const braintree: ProviderProfile = {
  name: 'braintree',
  title: 'Braintree GraphQL',
  key: { in: 'body', name: 'variables.input.apiRequestKey', lengthMax: 64, charset: 'visible-ascii' },
  keyLifetimeMs: 30 * DAY_MS,
  storedFailures: 'unknown',
  replays: 'current',
  codesAt: ['errors.*.extensions.errorClass'],
  // States of a transaction, for a profile whose `codesAt` and `rules` turn them into refusals.
  declines: { codes: ['PROCESSOR_DECLINED', 'GATEWAY_REJECTED'] },
  declinedResult: {
    at: ['transaction.status', '*.transaction.status', '*.refund.status', '*.reversal.status'],
    // The package `braintree` has them in lower case.
    statuses: [
      'PROCESSOR_DECLINED',
      'GATEWAY_REJECTED',
      'SETTLEMENT_DECLINED',
      'FAILED',
      'processor_declined',
      'gateway_rejected',
      'settlement_declined',
      'failed',
    ],
  },
  rules: [
    { kind: 'transient', codes: ['RESOURCE_LIMIT'] },
    { kind: 'ambiguous', codes: ['INTERNAL', 'SERVICE_AVAILABILITY', 'UNKNOWN'] },
    // VALIDATION is also the answer while the first request runs, and for another payload: it decides one attempt only.
    { kind: 'refused', status: [200, 299], has: 'errors.*' },
  ],
  lookUp: {
    by: 'key',
    how: 'Repeat with the same key: the transaction is given in its current state. Or search transactions by `orderId`.',
  },
  notes: [
    'A transaction that the processor declined exists: the answer is one of success, and is recognised if the call has `facts.direction`.',
    'The key excludes duplicate checking of transactions.',
    'The longest key is not published; 64 characters are assumed.',
  ],
  sources: [
    {
      fact: '30 days, current state, VALIDATION while in flight or for other input',
      at: 'https://developer.paypal.com/braintree/graphql/reference/types/charge-payment-method-input',
    },
    { fact: 'at most once', at: 'https://developer.paypal.com/braintree/graphql/integration_guides/idempotency' },
  ],
}

export const gocardless: ProviderProfile = {
  name: 'gocardless',
  title: 'GoCardless',
  key: { in: 'header', name: 'Idempotency-Key', lengthMax: 64, charset: 'visible-ascii' },
  storedFailures: 'unknown',
  replays: 'reference',
  codesAt: ['error.errors.*.reason', 'error.type'],
  declines: { codes: ['mandate_is_inactive'] },
  existingIdAt: 'error.errors.*.links.conflicting_resource_id',
  rules: [
    { kind: 'applied', codes: ['idempotent_creation_conflict'] },
    { kind: 'transient', codes: ['rate_limit_exceeded'] },
    { kind: 'inProgress', codes: ['idempotency_key_in_use'] },
    // Other conflicts of state are refusals, not a request in flight.
    { kind: 'refused', status: 409 },
  ],
  lookUp: {
    by: 'key',
    how: 'Repeat with the same key: the conflict names the object (`existingId`); read it. Or list by `metadata` and creation time.',
  },
  notes: [
    'Only creations take a key.',
    'The body is not compared: read the object that exists and compare it with what you meant.',
    'The longest key and how long it is kept are not published.',
  ],
  sources: [
    {
      fact: 'header, 409 idempotent_creation_conflict, conflicting_resource_id',
      at: 'https://developer.gocardless.com/api-reference/#making-requests-idempotency-keys',
    },
    { fact: 'mandate_is_inactive', at: 'https://github.com/gocardless/gocardless-pro-python' },
    { fact: 'creations, failed requests may be repeated', at: 'https://gocardless.com/blog/idempotency-keys/' },
  ],
}

/** One of this file, or a copy of one. */
export function isPaymentProfile({ name, rules }: ProviderProfile): boolean {
  const known = [stripeV1, stripeV2, paypal, adyen, mollie, square, braintree, gocardless]
  return known.some((one) => one.name === name || one.rules === rules)
}
