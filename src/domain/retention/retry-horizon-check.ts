/**
 * Retry horizon check: how late a repeat can come at each entry point of this process, compared with its retention. (R39)
 *
 * @module
 */

import { OnceError } from '../../shared/errors.ts'
import { duration as inWords } from '../../shared/format-duration.ts'
import type { HorizonSource } from '../../shared/late-retry-cause.ts'
import { duration, OptionTable, type Settings } from '../../shared/option-table.ts'
import type { Reporter } from '../../shared/reporter.ts'
import { type Duration, millisecondsOf } from '../../shared/time-values.ts'
import { RETENTION_DEFAULT_MS, RETENTION_MAX_MS } from './bounds.ts'

/**
 * Facts about your senders. An entry point with a `horizonMs` of its own ignores the two times.
 *
 * @remarks
 * The horizon of a webhook route is at least its provider's `repeatsForMs`. Consumers and listeners add the time that their own
 * retries can take, and consumers also the queue's delivery limit times its consumer timeout. `once.admin.horizons()` also counts
 * the age of the oldest quarantined outbox message.
 *
 * A single call with a shorter `retentionMs`, such as `once.transaction`, only gets the warning `retention-short`, unless it
 * contradicts its own `horizonMs`. A queue's own times cause only the warning too.
 */
export interface HorizonOptions {
  /**
   * Longest time after which a client sends a request again, milliseconds. For routes, operations and jobs. Default 0; 0 to
   * 10 years.
   */
  readonly clientOfflineMs?: number | Duration | undefined
  /**
   * Longest time after which a person resubmits a dead letter, a quarantined message or a failed job, milliseconds. For
   * consumers, listeners, runners, operations and jobs. Default 0; 0 to 10 years.
   */
  readonly resubmitMs?: number | Duration | undefined
}

export const HORIZON_OPTIONS: OptionTable<HorizonOptions> = /* @__PURE__ */ new OptionTable(() => ({
  clientOfflineMs: duration(0, RETENTION_MAX_MS, 0),
  resubmitMs: duration(0, RETENTION_MAX_MS, 0),
}))

/** The horizon of one entry point. Its retention is too short if `retentionMs < horizonMs`. */
export interface Horizon {
  /** For example `Consumer "billing"`. */
  readonly entryPoint: string
  readonly retentionMs: number
  /** 0 if no source is known. */
  readonly horizonMs: number
  readonly sources: readonly HorizonSource[]
}

type Sender = 'clientOfflineMs' | 'resubmitMs'

interface Times {
  readonly retentionMs: number
  readonly horizonMs?: number | undefined
  /** Set for consumers and listeners, which the outbox may send a message again. */
  readonly takesMessages?: true | undefined
}

interface Given {
  readonly retentionMs?: unknown
  readonly horizonMs?: number | Duration | undefined
}

type StatedHorizon = Horizon & Pick<Times, 'takesMessages'>

export const ALL_SENDERS: readonly Sender[] = ['clientOfflineMs', 'resubmitMs']
/** A program may compute its options for each call. */
const STATED_MAX = 1_000

export class Horizons {
  readonly stated: Map<string, StatedHorizon> = new Map()
  readonly #settings: Settings<HorizonOptions>
  readonly #reporter: Reporter

  constructor(options: HorizonOptions | undefined, reporter: Reporter) {
    this.#settings = HORIZON_OPTIONS.read('horizon', options ?? {}, 'horizon.')
    this.#reporter = reporter
  }

  /** The options of an entry point, with the horizon as their retention if they have none and the default would be too short. */
  grown<Options extends Given | undefined>(options: Options, senders: readonly Sender[] = ALL_SENDERS): Options {
    if (options?.retentionMs !== undefined) return options
    const ms = this.statedMs(millisecondsOf('horizonMs', options?.horizonMs), senders)
    return ms > RETENTION_DEFAULT_MS && ms <= RETENTION_MAX_MS ? { ...options, retentionMs: ms } : options
  }

  /** The horizon that the program has stated for an entry point. */
  statedMs(own: number | undefined, senders: readonly Sender[]): number {
    return own ?? senders.reduce((ms, name) => Math.max(ms, this.#settings[name]), 0)
  }

  /**
   * Lists an entry point, and refuses a retention below its stated horizon. The other sources are worst cases, so they only warn.
   *
   * @param senders - The options of `createOnce` that apply, unless the entry point has its own `horizonMs`.
   * @param known - Sources that the entry point knows by itself, such as the retry schedule of a provider.
   * @throws {OnceError} HORIZON_TOO_SHORT.
   */
  state(entryPoint: string, times: Times, senders: readonly Sender[], known: readonly HorizonSource[] = []): void {
    const { retentionMs, horizonMs: own, takesMessages } = times
    const given =
      own === undefined ? senders.map((name) => ({ name, ms: this.#settings[name] })) : [{ name: 'horizonMs', ms: own }]
    const sources = [...given, ...known].filter(({ ms }) => ms > 0)
    const horizonMs = horizonOf(sources)
    if (retentionMs < horizonMs) {
      const from = sources.map(({ name }) => name).join(', ')
      const cause = `${entryPoint}: retentionMs is ${inWords(retentionMs)}, but a repeat can come after ${inWords(horizonMs)}, from ${from}`
      if (retentionMs < horizonOf(given)) throw new OnceError('HORIZON_TOO_SHORT', cause)
      this.#reporter.report('retention-short', `${cause}. Raise retentionMs`)
    }
    if (this.stated.size >= STATED_MAX) return
    this.stated.set(`${entryPoint} ${retentionMs} ${own}`, {
      entryPoint,
      retentionMs,
      horizonMs,
      sources,
      takesMessages,
    })
  }

  /**
   * `state` for a call that brings its options each time. It costs nothing unless a horizon was given. That of `createOnce` may not
   * concern this call, and a refusal would come in the middle of the day's work, so it only warns.
   */
  stateCall(call: string, times: Times): void {
    const { clientOfflineMs, resubmitMs } = this.#settings
    if ((times.horizonMs ?? clientOfflineMs + resubmitMs) === 0) return
    if (this.stated.has(`${call} ${times.retentionMs} ${times.horizonMs}`)) return
    const shared = ALL_SENDERS.map((name) => ({ name, ms: this.#settings[name] }))
    this.state(call, times, [], times.horizonMs === undefined ? shared : [])
  }
}

export function horizonOf(sources: readonly HorizonSource[]): number {
  const resendMs = Math.max(0, ...sources.map(({ ms, adds }) => (adds === true ? 0 : ms)))
  return sources.reduce((sum, { ms, adds }) => (adds === true ? sum + ms : sum), resendMs)
}
