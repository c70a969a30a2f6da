/**
 * Calls: the faults of the application's calls to its provider.
 *
 * @module
 */

import { namesUndoing } from '../../src/domain/effect/guess-from-names.ts'
import type { Effect } from './activities.ts'
import type { World } from './driver.ts'
import type { Answer, Call } from './network.ts'
import type { Settings } from './options.ts'
import type { Story } from './story.ts'

const READS = ['GET', 'HEAD']

const THROTTLED = json(429, errorBody(429, 'rate_limit_error', 'rate_limit'), { 'retry-after': '2' })
const DECLINED = { status: 402, body: errorBody(402, 'card_error', 'card_declined') }
/** No card is involved when a provider refuses to undo something. */
const NOT_UNDONE = json(400, errorBody(400, 'invalid_request_error', 'charge_disputed'))

export interface CallHost {
  readonly world: World
  readonly story: Story
  readonly decline: Settings['decline']
  readonly choose: (faults: readonly string[]) => string | undefined
}

export class Calls {
  count = 0
  /** The call that the provider has refused to undo, which no handler can make good. */
  notUndone: string | undefined
  readonly #host: CallHost
  /** A provider declines only a request that it has not carried out, and gives each repeat the same answer. */
  readonly #requests = new Map<string, Answer | 'sent'>()
  /** The calls that have reached the provider, whatever their keys were. */
  readonly #intents = new Set<string>()

  constructor(host: CallHost) {
    this.#host = host
  }

  /**
   * @param isOfApp - False for the test's own calls, which get no fault.
   * @returns the response for the application, undefined for a reset; and whether the provider's state may have changed.
   */
  async send(call: Call, effect: Effect | undefined, isOfApp: boolean): Promise<[Answer | undefined, boolean]> {
    const { story, world, choose } = this.#host
    const isWrite = !READS.includes(call.method)
    const forward = () => world.clock.real(call.forward)
    this.count += 1
    if (!isOfApp) return [await forward(), false]

    const route = `${call.method} ${call.path}`
    const name = effect === undefined ? route : `"${effect.name}"`
    const intent = `${route} ${effect === undefined ? call.body : effect.operationId + effect.name}`
    const request = call.key === undefined ? intent : `${route} ${call.key}`
    const known = this.#requests.get(request)
    const fault = choose(isWrite ? ['reset', 'throttle', 'lose', ...(known ? [] : ['decline'])] : ['reset', 'throttle'])
    if (fault === 'reset') story.fault(`the connection of ${name} is reset before the provider gets it`)
    if (fault === 'throttle') story.fault(`${name} is throttled with a 429`)
    if (fault === 'reset' || fault === 'throttle') return [fault === 'reset' ? undefined : THROTTLED, false]
    if (typeof known === 'object')
      return [{ ...known, headers: { ...known.headers, 'idempotent-replayed': 'true' } }, false]
    if (fault === 'decline') {
      const refusal = await this.#decline(call, effect, name)
      // The receiver of a webhook stores no refusal, and its sender is right to try again.
      this.#requests.set(request, call.isWebhook ? 'sent' : refusal)
      return [refusal, false]
    }

    const answer = await forward()
    if (isWrite) {
      if (effect === undefined) story.tell(`${route}, outside of op.effect`)
      const how = call.key === undefined ? 'without a key' : known === undefined ? 'with another key' : undefined
      if (how !== undefined && this.#intents.has(intent)) story.tell(`${name} is sent again, ${how}`)
      this.#requests.set(request, 'sent')
      this.#intents.add(intent)
    }
    if (fault === 'lose') story.fault(`the provider carries out ${name}, and its response is lost`)
    return [fault === 'lose' ? undefined : answer, isWrite]
  }

  async #decline(call: Call, effect: Effect | undefined, name: string): Promise<Answer> {
    const { story, world, decline = DECLINED } = this.#host
    const { isOwed = false, isDeclared = false } = effect?.movement ?? {}
    const undoes =
      isOwed ||
      (!isDeclared && namesUndoing(call.path)) ||
      (effect !== undefined && (await world.database.isCompensating(effect.operationId)))
    if (undoes) this.notUndone = name
    const answer = undoes ? NOT_UNDONE : json(decline.status, decline.body)
    story.fault(`${name} is ${undoes ? 'refused' : 'declined'} with a ${answer.status}`)
    return answer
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
