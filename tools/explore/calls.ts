/**
 * Calls: the faults of the application's calls to its provider.
 *
 * @module
 */

import type { Effect } from './activities.ts'
import type { World } from './driver.ts'
import type { Attempt, Findings } from './findings.ts'
import type { BrokenStream } from './followers.ts'
import type { Answer, Call } from './network.ts'
import type { Settings, Settlement } from './options.ts'
import { withoutIds } from './schedule.ts'
import type { Story } from './story.ts'

export const PAYMENT_FAILS = 'payment fails'
const PAYMENT_SUCCEEDS = 'payment succeeds later'
const STORED_ERROR = 'status 500 stored'
export const OUTAGE = 'throttle always'
/** Each attempt needs a jump of the clock, and a run has a limited number of them. */
const OUTAGE_ATTEMPTS_MAX = 20
const BROKEN_STREAM = 'break stream'
/** Between the first half of a stream and its break. A job stores its output in batches, and needs that time. */
const STREAM_SILENCE_MS = 250
const READS = ['GET', 'HEAD']

const DECLINED = { status: 402, body: errorBody(402, 'card_error', 'card_declined') }
/** No card is involved when a provider refuses to undo something. */
const NOT_UNDONE = json(400, errorBody(400, 'invalid_request_error', 'charge_disputed'))
const INTERNAL_ERROR = json(500, errorBody(500, 'api_error', 'internal'))
const THROTTLED = json(429, errorBody(429, 'rate_limit_error', 'rate_limit'), { 'retry-after': '2' })
const UNAVAILABLE = json(503, errorBody(503, 'api_error', 'unavailable'))

interface Break {
  /** Undefined resets the connection. */
  readonly answer: Answer | 'none' | undefined
  readonly isCarriedOut: boolean
  readonly text: (name: string) => string
}

/** A name with a space cannot be that of an event. */
const BREAKS: Readonly<Record<string, Break>> = {
  reset: {
    answer: undefined,
    isCarriedOut: false,
    text: (name) => `the connection of ${name} is reset before the provider gets it`,
  },
  throttle: {
    answer: THROTTLED,
    isCarriedOut: false,
    text: (name) => `${name} is throttled with a 429`,
  },
  // After a 5xx a call with money would be in doubt, and not be given up.
  [OUTAGE]: { answer: THROTTLED, isCarriedOut: false, text: (name) => `${name} is throttled in every attempt` },
  lose: {
    answer: undefined,
    isCarriedOut: true,
    text: (name) => `the provider carries out ${name}, and its response is lost`,
  },
  'status 401': {
    answer: json(401, errorBody(401, 'authentication_error', 'api_key_expired')),
    isCarriedOut: false,
    text: (name) => `${name} gets a 401`,
  },
  'status 503': { answer: UNAVAILABLE, isCarriedOut: false, text: (name) => `${name} gets a 503` },
  'status 503 after': {
    answer: UNAVAILABLE,
    isCarriedOut: true,
    text: (name) => `the provider carries out ${name}, and answers with a 503`,
  },
  [STORED_ERROR]: {
    answer: INTERNAL_ERROR,
    isCarriedOut: true,
    text: (name) => `the provider carries out ${name}, and stores a 500 for its key`,
  },
  'status 409': {
    answer: json(409, errorBody(409, 'idempotency_error', 'idempotency_key_in_use')),
    isCarriedOut: true,
    text: (name) => `the provider carries out ${name}, and answers that its key is in use`,
  },
  'time out': {
    answer: 'none',
    isCarriedOut: true,
    text: (name) => `the provider carries out ${name}, and never answers`,
  },
}

export interface CallHost {
  readonly world: World
  readonly story: Story
  readonly findings: Findings
  readonly settings: Settings
  readonly choose: (faults: readonly string[]) => string | undefined
  /** A payment has been answered with `processing`. */
  readonly settlesLater: (path: string, settlement: Settlement) => void
}

/** Undefined for the test's own calls, which get no fault. */
export type Caller = { readonly effect: Effect | undefined; readonly attempt: Attempt | undefined } | undefined

/** What the application gets. `half`: that part of a stream, and then a reset. */
export type Reply = Break['answer'] | { readonly half: Answer; readonly silenceMs: number }

/** A write that the provider has answered with a success. */
interface Carried {
  readonly key: string | undefined
  readonly id: unknown
  /** The application has not got that answer. */
  readonly isLost: boolean
}

export class Calls {
  count = 0
  /** What the provider has done that a handler may be unable to make good, such as to refuse a refund. */
  beyondRepair: string | undefined
  /** A call that moves no money, such as a mail, was declined. Its job belongs on the list of refused ones. */
  hasRefusedOther = false
  brokenStream: BrokenStream | undefined
  readonly #host: CallHost
  /** A provider declines only a request that it has not carried out, and gives each repeat the same answer. */
  readonly #requests = new Map<string, Answer | 'sent'>()
  /** The calls that have reached the provider, whatever their keys were. */
  readonly #intents = new Set<string>()
  readonly #carried = new Map<string, Carried>()
  /** The steps that have met an outage. */
  readonly #throttled = new Set<string | undefined>()

  constructor(host: CallHost) {
    this.#host = host
  }

  /** @returns also whether the provider's state may have changed. */
  async send(call: Call, caller: Caller): Promise<[Reply, boolean]> {
    const { story, world, choose } = this.#host
    const isWrite = !READS.includes(call.method)
    const forward = () => world.clock.real(call.forward)
    this.count += 1
    if (caller === undefined) return [await forward(), false]

    const { effect } = caller
    if (this.#throttled.has(effect?.attempt.owner)) return [THROTTLED, false]
    const route = `${call.method} ${call.path}`
    const name = effect === undefined ? route : `"${effect.name}"`
    const intent = `${route} ${effect === undefined ? call.body : effect.operationId + effect.name}`
    const request = call.key === undefined ? intent : `${route} ${call.key}`
    const known = this.#requests.get(request)
    const fault = choose(this.#faultsOf(call, isWrite, known === undefined, effect))
    const broken = BREAKS[fault ?? '']
    if (fault === OUTAGE) this.#throttled.add(effect?.attempt.owner)
    if (broken?.isCarriedOut === false) {
      story.fault(broken.text(name))
      return [broken.answer, false]
    }
    if (typeof known === 'object')
      return [{ ...known, headers: { ...known.headers, 'idempotent-replayed': 'true' } }, false]
    if (fault === 'decline') {
      const refusal = await this.#decline(effect, name)
      // The receiver of a webhook stores no refusal, and its sender is right to try again.
      this.#requests.set(request, call.isWebhook ? 'sent' : refusal)
      return [refusal, false]
    }

    let answer = await forward()
    // Only the response shows that it is a stream.
    const half = fault === undefined && isStream(answer) && choose([BROKEN_STREAM]) !== undefined ? answer : undefined
    if (isWrite) {
      if (effect === undefined) story.tell(`${route}, outside of op.effect`)
      const how = call.key === undefined ? 'without a key' : known === undefined ? 'with another key' : undefined
      if (how !== undefined && this.#intents.has(intent)) story.tell(`${name} is sent again, ${how}`)
      this.#requests.set(request, 'sent')
      this.#intents.add(intent)
      if (answer !== undefined && answer.status < 300)
        this.#noteCarried(call, caller, {
          key: call.key,
          id: objectIn(answer.body)['id'],
          isLost: broken !== undefined || half !== undefined,
        })
    }
    if (half !== undefined) {
      story.fault(`the stream of ${name} breaks halfway`)
      this.brokenStream = effect && { effect, atMs: world.clock.nowMs + STREAM_SILENCE_MS }
      return [{ half, silenceMs: STREAM_SILENCE_MS }, isWrite]
    }
    if (answer !== undefined && (fault === PAYMENT_FAILS || fault === PAYMENT_SUCCEEDS)) {
      answer = this.#processing(call, answer, name, fault === PAYMENT_FAILS ? 'failed' : 'succeeded')
      if (call.key !== undefined) this.#requests.set(request, answer)
    }
    if (fault === STORED_ERROR) {
      this.#requests.set(request, INTERNAL_ERROR)
      this.beyondRepair = `has stored a 500 for ${name}`
    }
    if (broken !== undefined) story.fault(broken.text(name))
    return [broken === undefined ? answer : broken.answer, isWrite]
  }

  #faultsOf({ key, path }: Call, isWrite: boolean, isNew: boolean, effect: Effect | undefined): string[] {
    const { strict, processing = {} } = this.#host.settings
    const isPayment = isWrite && isNew && Object.hasOwn(processing, path)
    const applies = {
      reset: true,
      throttle: true,
      [OUTAGE]: isNew && effect?.attemptsMax !== undefined && effect.attemptsMax <= OUTAGE_ATTEMPTS_MAX,
      lose: isWrite,
      decline: isWrite && isNew,
      'status 401': strict,
      'status 503': strict,
      'status 503 after': strict && isWrite,
      [STORED_ERROR]: strict && isWrite && isNew && key !== undefined && effect?.storesErrors === true,
      'status 409': strict && isWrite && key !== undefined,
      // Only an effect is sure to have a time-out.
      'time out': strict && effect !== undefined,
      [PAYMENT_SUCCEEDS]: isPayment,
      [PAYMENT_FAILS]: isPayment,
    }
    return Object.entries(applies).flatMap(([fault, isTried]) => (isTried ? fault : []))
  }

  #noteCarried(call: Call, { effect, attempt }: NonNullable<Caller>, now: Carried): void {
    const { findings } = this.#host
    const route = `${call.method} ${call.path}`
    const what = `${route} ${call.body}`
    findings.did(what)
    const by = effect?.attempt ?? attempt
    if (by === undefined || call.isWebhook) return
    const name = `${by.owner} ${withoutIds(what)}`
    const before = this.#carried.get(name)
    this.#carried.set(name, now)
    const isRepeat = findings.isRepeat(by, what) || before?.isLost === true
    // The provider's ids say it best, because a key may travel in any header or in the body.
    const isNew = now.id === undefined ? now.key === undefined || now.key !== before?.key : now.id !== before?.id
    if (!isRepeat || !isNew) return
    if (effect?.mayRepeat === true) return void findings.repeated.add(effect.name)
    if (effect === undefined) {
      const cure = 'Make that call in op.effect. A route or a listener needs a job for it.'
      return findings.add(`The provider has carried out ${route} twice. ${cure}`, call.place)
    }
    const cure = "Send the idempotencyKey that `call` gets, or give the effect the provider's real `delivery`."
    findings.add(`The provider has carried out "${effect.name}" twice. ${cure}`, effect.place)
  }

  #processing(call: Call, answer: Answer, name: string, status: Settlement['status']): Answer {
    const payment = objectIn(answer.body)
    this.#host.story.fault(`${name} is processing, and ${status === 'failed' ? 'fails' : 'succeeds'} later`)
    this.#host.settlesLater(call.path, { status, payment, request: objectIn(Buffer.from(call.body, 'latin1')) })
    return json(answer.status, { ...payment, status: 'processing' })
  }

  async #decline(effect: Effect | undefined, name: string): Promise<Answer> {
    const { story, world, settings } = this.#host
    const { decline = DECLINED } = settings
    const undoes = effect !== undefined && (effect.isOwed || (await world.database.cannotReject(effect.operationId)))
    if (undoes) this.beyondRepair = `has refused ${name}`
    this.hasRefusedOther ||= effect?.isMoney === false
    const answer = undoes ? NOT_UNDONE : json(decline.status, decline.body)
    story.fault(`${name} is ${undoes ? 'refused' : 'declined'} with a ${answer.status}`)
    return answer
  }
}

/** Servers also send JSON without a length, and a client cannot use half of that. */
function isStream(answer: Answer | undefined): boolean {
  if (answer === undefined || answer.status >= 300 || answer.body.length === 0) return false
  const { 'content-length': length, 'content-type': type } = answer.headers
  return length === undefined && type !== undefined && !/[/+]json\b/.test(String(type))
}

/** The members of a JSON body, or the fields of a form. */
function objectIn(body: Buffer): Record<string, unknown> {
  try {
    return Object(JSON.parse(body.toString())) as Record<string, unknown>
  } catch {
    return Object.fromEntries(new URLSearchParams(body.toString()))
  }
}

/** Stripe's format. Some SDKs, such as Resend's, take the status from the body. */
function errorBody(statusCode: number, type: string, code: string): object {
  return { statusCode, error: { type, code, message: code } }
}

function json(status: number, body: unknown, headers = {}): Answer {
  const text = JSON.stringify(body) ?? ''
  return { status, headers: { 'content-type': 'application/json', ...headers }, body: Buffer.from(text) }
}
