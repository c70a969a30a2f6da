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

/** The events of each part. docs/operate/monitor.md explains them. */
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
  readonly event: EventName
  /** By the clock of this process. */
  readonly atMs: number
  /** The route, kind, step, effect, schedule, topic, consumer, table, act or warning code. */
  readonly name: string
}
