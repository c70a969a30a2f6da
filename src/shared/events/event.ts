/**
 * Event: one fact about any part, in the shape that `once.subscribe` and the exporters get.
 *
 * @module
 */

/** How a call with a key ended for its caller. */
export type OperationResult =
  | 'succeeded'
  | 'rejected'
  /** The caller got a stored outcome. */
  | 'replayed'
  /** The key was used with another payload. */
  | 'mismatch'
  /** Another attempt has the key. */
  | 'busy'
  /** The key, the signature or the request was refused before any work. */
  | 'invalid'
  /** Nothing was stored, and the caller may retry. */
  | 'failed'
  /** It is not known whether the commit or a call took effect. */
  | 'unresolved'

/** The events of each part. docs/operate/monitor.md lists them, and `OnceEvent` explains them. */
export interface EventsOfPart {
  // Calls
  readonly route: OperationResult
  readonly webhook: OperationResult | 'ignored'
  readonly transaction: OperationResult
  readonly run: OperationResult | 'takenOver'
  readonly chunk: 'succeeded' | 'empty' | 'busy' | 'failed' | 'unresolved'

  // Inside a handler
  readonly step: 'succeeded' | 'failed'
  readonly effect: 'succeeded' | 'refused' | 'failed' | 'inDoubt' | 'unknown'

  // Jobs
  readonly job:
    | 'succeeded'
    | 'rejected'
    | 'failed'
    | 'unresolved'
    | 'released'
    | 'waiting'
    | 'leaseLost'
    | 'parked'
    | 'takenOver'
    | 'unclaimed'
  readonly schedule: 'ticked' | 'skipped' | 'replaced' | 'mismatch' | 'clockSetBack'

  // Messages
  readonly relay: 'published' | 'waiting' | 'quarantined' | 'dropped'
  readonly consumer:
    | 'applied'
    | 'duplicate'
    | 'mismatch'
    | 'waiting'
    | 'quarantined'
    | 'failed'
    | 'busy'
    | 'split'
    | 'unresolved'
    | 'leaseLost'
  readonly connection: 'lost'
  readonly lane: 'takenOver'

  // Maintenance
  readonly purge: 'removed'
  readonly act: 'done' | 'refused' | 'failed'

  // Warnings
  readonly warning: 'raised' | 'recovered'
}

export type Part = keyof EventsOfPart

export type EventName = { [P in Part]: `${P}.${EventsOfPart[P]}` }[Part]

/** Present only with `identify: true`. */
export interface Identity {
  /** The operation's key, or the ordering key of a message. */
  readonly key?: string | undefined
  readonly scope?: readonly string[] | undefined
  readonly correlationId?: string | undefined
}

export interface EventFacts {
  /** The id of the operation or message. */
  readonly id?: string | undefined
  /** A code, never a sentence. */
  readonly reason?: string | undefined
  readonly attempt?: number | undefined
  /** The number of messages, ticks or rows, if the event stands for several. */
  readonly count?: number | undefined
  readonly durationMs?: number | undefined
  /** The type of a message. Its sender chooses it, so there may be any number of them. */
  readonly type?: string | undefined
  /** The broker has delivered this message before. */
  readonly redelivered?: boolean | undefined
  /** Of `effect.refused`: the customer's means of payment was declined, which needs no operator. */
  readonly declined?: true | undefined
  /** Of a failed call or job: the receiver of a `signedPost` has failed, which needs no operator. */
  readonly atReceiver?: true | undefined
  /** Of `job.waiting`: the name of the wait, and its deadline by the clock of this process. */
  readonly waitsFor?: string | undefined
  readonly untilMs?: number | undefined
  readonly identity?: Identity | undefined
  /** @internal The names of a message's broker and source. Only with a tracer. */
  readonly broker?: string | undefined
  /** @internal */
  readonly source?: string | undefined
}

/** Later releases add parts, events and members. */
export interface OnceEvent extends EventFacts {
  /**
   * The part and the result, such as `job.parked`.
   *
   * @remarks
   * Each request, webhook event and call of `once.transaction` or `once.run` has one result. A route with `observe` has none.
   *
   * - `succeeded`, `rejected`: the work ran. For a route, `rejected` is the handler's 4xx.
   * - `replayed`: the key had an outcome. With a `reason`, such as `ERASED`, the caller did not get it.
   * - `mismatch`, `busy`: the key came with another payload, or another attempt has it.
   * - `invalid`: the key, signature or body was refused before any work.
   * - `failed`: an error or a 5xx. `reason` is its code, class or status.
   * - `unresolved`: a commit, or a call to a provider, may have taken effect.
   *
   * `once.in` reports `succeeded` when you call `succeed`, which is before your commit. Of the other events, these need a word:
   *
   * - `webhook.ignored`: the event was acknowledged without a handler.
   * - `takenOver`: the previous owner's lease has ended. For a lane, expect duplicates, as after `connection.lost`.
   * - `effect.unknown`: the wait for a proof begins.
   * - `job.released`: the worker gave the job back, for example because it stopped.
   * - `job.leaseLost`: this also follows a cancel.
   * - `job.unclaimed`: jobs are overdue, and this worker lacks their handler.
   * - `consumer.split`: a batch has failed, and comes again in parts.
   * - `consumer.mismatch`: `quarantined` follows, unless the message goes to the dead letters.
   * - `warning.raised`, `warning.recovered`: these are reported even with `quiet` or `onEvent`.
   */
  readonly event: EventName
  /** By the clock of this process. */
  readonly atMs: number
  /**
   * The route, kind, step, effect, schedule, topic, consumer, table, act or warning code.
   *
   * @remarks
   * It is never the scope, which may name a tenant. A webhook has the name of its provider, and a listener `listener:NAME`.
   */
  readonly name: string
}
