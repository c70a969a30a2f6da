/**
 * The part of Stripe's API that the shop uses, on 127.0.0.1. It follows the documentation, and was never compared with Stripe.
 * It records each event in both styles and delivers none, so its user decides which webhook arrives, when, and how often.
 *
 * @see https://docs.stripe.com/api/idempotent_requests
 * @see https://docs.stripe.com/api/payment_intents/cancel
 */
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { text } from 'node:stream/consumers'

interface Resource {
  readonly id: string
  readonly object: string
  /** Unix time, seconds. */
  readonly created: number
}

interface Money extends Resource {
  readonly amount: number
  readonly currency: string
  readonly metadata: Readonly<Record<string, string>>
  status: string
}

export interface Intent extends Money {
  readonly client_secret: string
  /** null: every method. */
  allowed_payment_method_types: readonly string[] | null
  next_action: object | null
}

export interface Refund extends Money {
  readonly payment_intent: string
}

export interface Event extends Resource {
  readonly type: string
  readonly livemode: false
  readonly data: { readonly object: Money }
}

export interface ThinEvent {
  readonly id: string
  readonly object: string
  readonly type: `v1.${string}`
  /** ISO 8601. */
  readonly created: string
  readonly livemode: false
  readonly related_object: { readonly id: string; readonly type: string; readonly url: string }
}

export type Fault = 'throttled' | 'response lost' | '500 before the work' | '500 after the work'

type Answer = readonly [status: number, body: object, headers?: Record<string, string>]

/** The status after a confirmation with each payment method. The cards are Stripe's test cards. */
const STATUS_BY_METHOD: Readonly<Record<string, string>> = {
  pm_card_visa: 'succeeded',
  pm_card_threeDSecure2Required: 'requires_action',
  pm_card_visa_chargeDeclined: 'requires_payment_method',
  pm_direct_debit: 'processing',
}

const SERVER_ERROR: Answer = [500, { error: { type: 'api_error', message: 'An error occurred.' } }]

export class StandIn {
  readonly intents: Intent[] = []
  readonly refunds: Refund[] = []
  readonly events: Event[] = []
  /** The thin form of each of `events`, in the same order. */
  readonly thinEvents: ThinEvent[] = []
  /** Chooses the fault of a call such as `POST /v1/refunds`. */
  faultOf: (call: string) => Fault | undefined = () => undefined
  /** Runs after the work, while the caller waits. */
  beforeResponse: (call: string) => unknown = () => {}
  readonly #byKey = new Map<string, { readonly request: string; readonly answer: Answer }>()
  readonly #server = createServer((request, response) => {
    this.#serve(request, response).catch(() => response.destroy())
  })

  static async start(): Promise<StandIn> {
    const standIn = new StandIn()
    await once(standIn.#server.listen(0, '127.0.0.1'), 'listening')
    return standIn
  }

  get url(): string {
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`
  }

  async stop(): Promise<void> {
    this.#server.close().closeAllConnections()
    await once(this.#server, 'close')
  }

  /** The bank ends 3-D Secure or a direct debit. After a failure the customer may try again. */
  decide(intent: Intent, isPaid: boolean): void {
    if (intent.status !== 'requires_action' && intent.status !== 'processing') return
    this.#move(intent, isPaid ? 'succeeded' : 'requires_payment_method')
  }

  /** The bank returns a refund, for example because the account is closed. */
  bounce(refund: Refund): void {
    refund.status = 'failed'
    this.#record('refund.failed', refund)
  }

  async #serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { pathname, search } = new URL(request.url ?? '/', 'http://127.0.0.1')
    const call = `${request.method} ${pathname}`
    const form = new URLSearchParams((await text(request)) || search)
    const key = request.method === 'POST' ? request.headers['idempotency-key']?.toString() : undefined
    const fault = this.faultOf(call)
    const [status, body, headers] = this.#answer(call, form, key, fault)
    await this.beforeResponse(call)
    if (fault === 'response lost') response.destroy()
    else response.writeHead(status, { 'content-type': 'application/json', ...headers }).end(JSON.stringify(body))
  }

  /** A key keeps its first answer, even a 500. The rate limit comes before that. */
  #answer(call: string, form: URLSearchParams, key: string | undefined, fault: Fault | undefined): Answer {
    if (fault === 'throttled') return refusal(429, 'rate_limit')
    const request = `${call}?${form.toString()}`
    const known = key === undefined ? undefined : this.#byKey.get(key)
    if (known?.request === request) return [known.answer[0], known.answer[1], { 'idempotent-replayed': 'true' }]
    if (known !== undefined) return [400, { error: { type: 'idempotency_error', message: 'Other parameters.' } }]
    const result = fault === '500 before the work' ? SERVER_ERROR : structuredClone(this.#execute(call, form))
    const answer = fault === '500 after the work' ? SERVER_ERROR : result
    if (key !== undefined) this.#byKey.set(key, { request, answer })
    return answer
  }

  #execute(call: string, form: URLSearchParams): Answer {
    if (call === 'POST /v1/payment_intents') return this.#create(form)
    if (call === 'GET /v1/payment_intents') return pageOf(this.intents, form)
    if (call === 'GET /v1/events') return pageOf(this.events, form)
    if (call.startsWith('GET /v2/core/events/')) return this.#wholeEvent(call)
    const refund = this.refunds.find((one) => call === `GET /v1/refunds/${one.id}`)
    if (refund !== undefined) return [200, refund]
    const id = /pi_\w+/.exec(call)?.[0] ?? form.get('payment_intent')
    const intent = this.intents.find((one) => one.id === id)
    if (intent === undefined) return refusal(404, 'resource_missing')
    switch (call.replace(intent.id, ':id')) {
      case 'GET /v1/payment_intents/:id':
        return [200, intent]
      case 'POST /v1/payment_intents/:id/confirm':
        return this.#confirm(intent, form.get('payment_method') ?? '')
      case 'POST /v1/payment_intents/:id/cancel':
        return this.#change(intent, 'canceled')
      case 'POST /v1/refunds':
        return this.#refund(intent, form)
      case 'GET /v1/refunds':
        return pageOf(this.#refundsOf(intent), form)
      case 'GET /3-d-secure/:id':
        this.decide(intent, true)
        return [200, { status: intent.status }]
      default:
        return refusal(404, 'resource_missing')
    }
  }

  /** Only the fetched event names its snapshot. */
  #wholeEvent(call: string): Answer {
    const at = this.thinEvents.findIndex(({ id }) => call.endsWith(`/${id}`))
    return at === -1
      ? refusal(404, 'not_found')
      : [200, { ...this.thinEvents[at], snapshot_event: this.events[at]?.id }]
  }

  #create(form: URLSearchParams): Answer {
    const amount = Number(form.get('amount'))
    const currency = form.get('currency')
    if (!amount || !currency) return refusal(400, 'parameter_missing')
    const resource = newResource('pi', 'payment_intent')
    const allowed = [...form].filter(([name]) => name.startsWith('allowed_payment_method_types['))
    const intent: Intent = {
      ...resource,
      amount,
      currency,
      metadata: metadataOf(form),
      status: 'requires_payment_method',
      client_secret: `${resource.id}_secret_${randomBytes(12).toString('hex')}`,
      allowed_payment_method_types: allowed.length === 0 ? null : allowed.map(([, type]) => type),
      next_action: null,
    }
    this.intents.push(intent)
    this.#record('payment_intent.created', intent)
    return [200, intent]
  }

  #confirm(intent: Intent, method: string): Answer {
    const isAllowed = intent.allowed_payment_method_types?.includes(
      method === 'pm_direct_debit' ? 'sepa_debit' : 'card',
    )
    if (isAllowed === false) return refusal(400, 'payment_intent_incompatible_payment_method')
    return this.#change(intent, STATUS_BY_METHOD[method])
  }

  /** Only an intent that waits for the customer can be confirmed or canceled. */
  #change(intent: Intent, status: string | undefined): Answer {
    if (status === undefined) return refusal(400, 'resource_missing')
    if (!intent.status.startsWith('requires_')) return refusal(400, 'payment_intent_unexpected_state')
    this.#move(intent, status)
    return status === 'requires_payment_method' ? refusal(402, 'card_declined') : [200, intent]
  }

  #move(intent: Intent, status: string): void {
    const redirect = { type: 'redirect_to_url', redirect_to_url: { url: `${this.url}/3-d-secure/${intent.id}` } }
    intent.status = status
    intent.next_action = status === 'requires_action' ? redirect : null
    this.#record(`payment_intent.${status === 'requires_payment_method' ? 'payment_failed' : status}`, intent)
  }

  /** Only whole refunds. */
  #refund(intent: Intent, form: URLSearchParams): Answer {
    if (intent.status !== 'succeeded') return refusal(400, 'payment_intent_unexpected_state')
    if (this.#refundsOf(intent).some(({ status }) => status !== 'failed'))
      return refusal(400, 'charge_already_refunded')
    const refund: Refund = {
      ...newResource('re', 'refund'),
      payment_intent: intent.id,
      amount: intent.amount,
      currency: intent.currency,
      metadata: metadataOf(form),
      status: 'succeeded',
    }
    this.refunds.push(refund)
    this.#record('refund.created', refund)
    return [200, refund]
  }

  #refundsOf({ id }: Intent): Refund[] {
    return this.refunds.filter(({ payment_intent }) => payment_intent === id)
  }

  #record(type: string, object: Money): void {
    this.events.push({
      ...newResource('evt', 'event'),
      type,
      livemode: false,
      data: { object: structuredClone(object) },
    })
    this.thinEvents.push({
      ...newResource('evt_test', 'v2.core.event'),
      type: `v1.${type}`,
      created: new Date().toISOString(),
      livemode: false,
      related_object: { id: object.id, type: object.object, url: `/v1/${object.object}s/${object.id}` },
    })
  }
}

function newResource(prefix: string, object: string): Resource {
  return { id: `${prefix}_${randomBytes(12).toString('hex')}`, object, created: Math.floor(Date.now() / 1_000) }
}

function metadataOf(form: URLSearchParams): Record<string, string> {
  const fields = [...form].filter(([name]) => name.startsWith('metadata['))
  return Object.fromEntries(fields.map(([name, value]) => [name.slice('metadata['.length, -1), value]))
}

/** The newest come first. */
function pageOf(all: readonly Resource[], form: URLSearchParams): Answer {
  const matching = all.filter(({ created }) => created >= Number(form.get('created[gte]'))).reverse()
  const start = matching.findIndex(({ id }) => id === form.get('starting_after')) + 1
  const end = start + Number(form.get('limit') ?? 10)
  return [200, { object: 'list', data: matching.slice(start, end), has_more: end < matching.length }]
}

function refusal(status: number, code: string): Answer {
  const type = status === 402 ? 'card_error' : 'invalid_request_error'
  return [status, { error: { type, code, message: code.replaceAll('_', ' ') } }]
}
