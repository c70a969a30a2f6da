/**
 * The options of the client and their defaults.
 *
 * @module
 */

import type { Fetch } from './attempt.ts'
import type { BackoffOptions } from './backoff.ts'
import { type Clock, systemClock } from './clock.ts'
import { type GivenHeaders, type HeaderPairs, pairsOf } from './headers.ts'
import type { OnOutput } from './job-output.ts'
import type { Completed, Refused } from './result.ts'
import type { RetryBudget } from './retry-budget.ts'
import type { OperationStorage } from './storage.ts'
import { IN_MEMORY, memoryStorage } from './storages/memory.ts'

/** Options for sending operations, both new and stored ones. */
export interface ClientOptions {
  /** Where pending operations are stored. Default: in memory, which does not survive a reload or restart. */
  readonly storage?: OperationStorage | undefined
  /**
   * Who is signed in, for example a user id: 1 to 255 characters. Stored with the operation, not sent. Operations of
   * other owners are listed but never sent, so that they do not run in the session of the next user. null says
   * that there is only one user, as in a service. Default: null with `memoryStorage()`; every other storage needs it.
   */
  readonly owner?: string | null | undefined
  /**
   * Distinguishes responses of the service from those of a proxy, gateway or login page. Called for responses that no
   * guarded route has marked. Return true for the service's final answer, false for a response from something else, or
   * undefined to use the client's own rules. For services that do not use this package.
   *
   * @remarks
   * An unmarked 2xx that is not HTML counts as `completed`. If a gateway can send one, pass `() => false`, so that only a marked 2xx
   * completes. That does not work with `redirect: 'follow'`, which hides the mark.
   */
  readonly isAnswer?: ((response: Response) => boolean | undefined) | undefined
  /**
   * Returns headers for one attempt, for example credentials or trace ids. They are not stored and cannot replace
   * headers of the operation. If it throws, the attempt fails without sending anything.
   */
  readonly attemptHeaders?: AttemptHeaders | undefined
  /**
   * Called with a final answer before the operation is deleted from the storage, so that you can store the answer
   * first. If it throws, the call rejects with that error and the operation stays pending; sending it again returns the
   * same answer.
   */
  readonly onAnswer?: ((answer: Completed | Refused) => void | Promise<void>) | undefined
  /**
   * Follows the job of a 202. Called with all values of its `op.emit` so far, whenever they change: the list gets shorter if a step
   * takes its values back. Each change starts `deadlineMs` anew. If it throws, the call rejects and the operation stays pending.
   */
  readonly onOutput?: OnOutput | undefined
  /** Time limit of one attempt including its response, milliseconds. Default 30_000. */
  readonly attemptTimeoutMs?: number | undefined
  /** Time limit of a call, milliseconds. Default 60_000. */
  readonly deadlineMs?: number | undefined
  /** Largest response body to keep, bytes. Default 16 MiB. */
  readonly responseBytesMax?: number | undefined
  /** Pauses between attempts, as `{ baseMs, capMs }`. */
  readonly backoff?: BackoffOptions | undefined
  /** Budget for retries. Default: one for each host, shared by all operations of this page or process. */
  readonly budget?: RetryBudget | undefined
  /**
   * `manual` (default): a redirect is the answer. `follow`: `fetch` follows it, which turns most POST requests into
   * GET. Use it only for services that redirect after the work is done.
   */
  readonly redirect?: 'manual' | 'follow' | undefined
  /** The function that sends requests. Default: `globalThis.fetch`. */
  readonly fetch?: Fetch | undefined
  /** The source of time and timers, for tests. Default: the system clock. */
  readonly clock?: Clock | undefined
  /** Returns a number from 0 up to, but not including, 1. Default `Math.random`. */
  readonly random?: (() => number) | undefined
}

export type AttemptHeaders = (attempt: {
  readonly key: string
  /** Where the headers will be sent: the URL of the operation, or of its status resource on the same origin. */
  readonly url: string
  /** The owner of the operation; null if none was given. */
  readonly owner: string | null
}) => GivenHeaders | Promise<GivenHeaders>

/** Options of one call. */
export interface SendCall {
  /** Ends the call with `gaveUp`. The operation stays pending. */
  readonly signal?: AbortSignal | undefined
  /** Replaces the option with the same name. */
  readonly deadlineMs?: number | undefined
}

/** The options with all defaults filled in. */
export interface Settings {
  readonly storage: OperationStorage
  readonly owner: string | null
  readonly isAnswer: (response: Response) => boolean | undefined
  readonly attemptHeaders: AttemptHeaders
  readonly onAnswer: (answer: Completed | Refused) => void | Promise<void>
  readonly onOutput: OnOutput | undefined
  readonly attemptTimeoutMs: number
  readonly deadlineMs: number
  readonly responseBytesMax: number
  readonly backoff: BackoffOptions
  readonly budget: RetryBudget | undefined
  readonly redirect: 'manual' | 'follow'
  readonly fetch: Fetch
  readonly clock: Clock
  readonly random: () => number
}

const ATTEMPT_TIMEOUT_MS = 30_000
const DEADLINE_MS = 60_000
const RESPONSE_BYTES_MAX = 16 * 1_024 * 1_024

/** @throws {TypeError} naming the option. */
export function settingsOf(options: ClientOptions): Settings {
  return {
    storage: options.storage ?? memoryStorage(),
    owner: ownerOf(options),
    isAnswer: callable('isAnswer', options.isAnswer) ?? (() => undefined),
    attemptHeaders: callable('attemptHeaders', options.attemptHeaders) ?? (() => ({})),
    onAnswer: callable('onAnswer', options.onAnswer) ?? (() => undefined),
    onOutput: callable('onOutput', options.onOutput),
    attemptTimeoutMs: positive('attemptTimeoutMs', options.attemptTimeoutMs, ATTEMPT_TIMEOUT_MS),
    deadlineMs: positive('deadlineMs', options.deadlineMs, DEADLINE_MS),
    responseBytesMax: positive('responseBytesMax', options.responseBytesMax, RESPONSE_BYTES_MAX),
    backoff: {
      baseMs: positive('backoff.baseMs', options.backoff?.baseMs, undefined),
      capMs: positive('backoff.capMs', options.backoff?.capMs, undefined),
    },
    budget: options.budget,
    redirect: oneOf('redirect', options.redirect, ['manual', 'follow']),
    // Called as a method of the global object: browsers refuse it otherwise.
    fetch: callable('fetch', options.fetch) ?? ((url, init) => globalThis.fetch(url, init)),
    clock: options.clock ?? systemClock,
    random: callable('random', options.random) ?? Math.random,
  }
}

/** Adds headers that are sent and never stored; `attemptHeaders` may give newer ones. */
export function sendingAlso(settings: Settings, unstored: HeaderPairs): Settings {
  if (unstored.length === 0) return settings
  const attemptHeaders: AttemptHeaders = async (attempt) => {
    const all = new Headers(unstored.map(([name, value]): [string, string] => [name, value]))
    for (const [name, value] of pairsOf(await settings.attemptHeaders(attempt), 'attemptHeaders')) all.set(name, value)
    return all
  }
  return { ...settings, attemptHeaders }
}

/** `sharedBy` does not say whether a storage of the application lasts, so only our own in memory needs no owner. */
function ownerOf({ owner, storage }: ClientOptions): string | null {
  const lasts = storage !== undefined && storage !== null && !(IN_MEMORY in storage)
  if (owner === null || (owner === undefined && !lasts)) return null
  if (typeof owner !== 'string' || owner === '' || owner.length > 255) {
    throw new TypeError(
      'client: owner must be text of 1 to 255 characters, for example the id of the user, or null if the storage has only one user',
    )
  }
  return owner
}

/** A number above 0, or the default. */
export function positive<T extends number | undefined>(
  name: string,
  value: number | undefined,
  otherwise: T,
): number | T {
  if (value === undefined) return otherwise
  if (!Number.isFinite(value) || value <= 0)
    throw new TypeError(`client: ${name} must be a number above 0, got ${shown(value)}`)
  return value
}

/** One of `words`; the first is the default. */
export function oneOf<T extends string>(name: string, value: T | undefined, words: readonly [T, ...T[]]): T {
  if (value === undefined) return words[0]
  if (!words.includes(value)) throw new TypeError(`client: ${name} must be ${words.join(' or ')}, got ${shown(value)}`)
  return value
}

function callable<F extends (...args: never[]) => unknown>(name: string, value: F | undefined): F | undefined {
  if (value !== undefined && typeof value !== 'function')
    throw new TypeError(`client: ${name} must be a function, got ${typeof value}`)
  return value
}

/** Longer text may be a token or a URL. */
function shown(value: unknown): string {
  if (typeof value === 'number') return String(value)
  return typeof value === 'string' && /^\w{0,12}$/.test(value) ? `"${value}"` : typeof value
}
