/**
 * Attempt: the transaction of one message or one batch. The question writes the marks, so there is no further record.
 *
 * A handler that fails uses up an attempt of its message; a store that does not answer does not. (I9, B47, B67)
 *
 * @module
 */

import type { InboxOpenOptions } from '../../contracts/store/inbox.ts'
import { openInbox } from '../../contracts/store/legacy.ts'
import type { InboxTransaction, InboxVerdict } from '../../contracts/store/transaction.ts'
import { type ErrorCode, OnceError } from '../../shared/errors.ts'
import { handled } from '../../shared/forgotten.ts'
import type { WorkContext } from '../transaction/context.ts'
import { type End, type Guard, runGuarded, type StopSource } from '../transaction/flow.ts'
import type { Envelope } from './envelope.ts'
import type { BatchContext, ConsumerHost } from './options.ts'

type Verdicts = readonly InboxVerdict[]

/** The ends of ../transaction/flow.ts, grouped by the consumer's reaction. */
export type AttemptResult =
  | { readonly kind: 'committed'; readonly verdicts: Verdicts; readonly outputs: number; readonly stale: boolean }
  | { readonly kind: 'refused'; readonly verdicts: Verdicts }
  /** A batch that did not wait for its marks was refused. Asking first shows which message is not new. */
  | { readonly kind: 'doubtful' }
  | { readonly kind: 'conflict'; readonly error: unknown }
  | { readonly kind: 'failed' | 'connectionLost'; readonly error: unknown }
  /** The store failed. `trouble`: it cannot be asked at all. `unfit`: it does not accept these messages. */
  | { readonly kind: 'trouble' | 'unfit'; readonly error: unknown }
  | { readonly kind: 'unresolved' | 'fenced' | 'stopped' }

export interface AttemptSettings {
  readonly consumer: string
  readonly open: Omit<InboxOpenOptions, 'marksFirst'>
  readonly handlerTimeoutMs: number
  readonly stopKeyOnWaiting: boolean
  /** Ask the store before any of the handler's code runs. */
  readonly eager: boolean
}

/** Calls the handler with the messages that are new. */
export type Work<Tx> = (context: WorkContext<Tx>, ifNewer: IfNewer, fresh: readonly Envelope[]) => unknown
export type IfNewer = BatchContext<unknown>['ifNewer']

/** Runs `work` once for `items`, with their marks first if `careful`. Never rejects. */
export function attempt<Tx>(
  host: ConsumerHost<Tx>,
  items: readonly Envelope[],
  work: Work<Tx>,
  settings: AttemptSettings,
  stop: StopSource,
  careful = false,
): Promise<AttemptResult> {
  const eager = careful || settings.eager || settings.stopKeyOnWaiting || items.some((item) => item.marksFirst)
  const guard = new MessageGuard(host, items, work, settings, stop, eager)
  return runGuarded(host, guard, { eager, timeoutMs: settings.handlerTimeoutMs, workKind: 'consumer' })
}

class MessageGuard<Tx> implements Guard<Tx, Verdicts, undefined, AttemptResult, InboxTransaction<Tx>> {
  readonly stop: StopSource
  readonly #host: ConsumerHost<Tx>
  readonly #items: readonly Envelope[]
  readonly #work: Work<Tx>
  readonly #settings: AttemptSettings
  readonly #marksFirst: boolean
  #verdicts: Verdicts | undefined
  /** `ifNewer` has returned false. */
  #stale = false

  constructor(
    host: ConsumerHost<Tx>,
    items: readonly Envelope[],
    work: Work<Tx>,
    settings: AttemptSettings,
    stop: StopSource,
    marksFirst: boolean,
  ) {
    this.stop = stop
    this.#host = host
    this.#items = items
    this.#work = work
    this.#settings = settings
    this.#marksFirst = marksFirst
  }

  open(): Promise<InboxTransaction<Tx>> {
    const { stopKeyOnWaiting, open } = this.#settings
    const runs = this.#items.map((item) => ({
      mark: item.mark,
      claim: item.claim,
      stopKey: stopKeyOnWaiting ? item.key : undefined,
      override: item.override,
    }))
    return openInbox(this.#host.store, runs, { ...open, marksFirst: this.#marksFirst })
  }

  work(context: WorkContext<Tx>, verdicts: Verdicts | undefined, transaction: InboxTransaction<Tx>): unknown {
    this.#verdicts = verdicts
    const fresh = verdicts === undefined ? this.#items : this.#items.filter((_, index) => verdicts[index] === 'new')
    return this.#work(context, (entity, version) => handled(this.#ifNewer(transaction, entity, version)), fresh)
  }

  record(): undefined {}

  report(end: End<Verdicts, undefined>): AttemptResult {
    switch (end.kind) {
      case 'committed': {
        const verdicts = this.#verdicts ?? this.#items.map(() => 'new' as const)
        return { kind: 'committed', verdicts, outputs: end.outputs, stale: this.#stale }
      }
      case 'refused':
        if (!this.#marksFirst && this.#items.length > 1) return { kind: 'doubtful' }
        return { kind: 'refused', verdicts: end.verdict }
      case 'failed':
      case 'timedOut':
      case 'endedByWork':
        return { kind: 'failed', error: end.error }
      case 'storeFailed':
        if (isTrouble(end.error)) return { kind: 'trouble', error: end.error }
        // An error at the commit, such as a deferred constraint, comes from the handler's writes.
        return { kind: end.during === 'commit' ? 'failed' : 'unfit', error: end.error }
      case 'conflict':
      case 'connectionLost':
        return { kind: end.kind, error: end.error }
      case 'unresolved':
      case 'fenced':
      case 'stopped':
        return { kind: end.kind }
      case 'exists':
      case 'discarded':
        return { kind: 'unfit', error: new Error(`a message cannot end as ${end.kind}`) }
    }
  }

  async #ifNewer(transaction: InboxTransaction<Tx>, entity: unknown, version: unknown): Promise<boolean> {
    const newer = await transaction.ifNewer(this.#settings.consumer, checkedEntity(entity), checkedVersion(version))
    if (!newer) this.#stale = true
    return newer
  }
}

/** Cuts off the attempts of a consumer when it stops. */
export class ConsumerStop implements StopSource {
  /** A list and not a Set, for the reason given in ../operation/in-flight.ts. */
  readonly #listeners: ((reason: Error) => void)[] = []
  #reason: OnceError | undefined

  get stopped(): boolean {
    return this.#reason !== undefined
  }

  listen(listener: (reason: Error) => void): void {
    if (this.#reason === undefined) this.#listeners.push(listener)
    else listener(this.#reason)
  }

  ignore(listener: (reason: Error) => void): void {
    const index = this.#listeners.indexOf(listener)
    if (index !== -1) this.#listeners.splice(index, 1)
  }

  stop(): void {
    this.#reason = new OnceError('TOO_BUSY', 'The consumer was stopped')
    for (const listener of this.#listeners.splice(0)) listener(this.#reason)
  }
}

const TROUBLE: ReadonlySet<ErrorCode> = new Set([
  'STORE_UNAVAILABLE',
  'TOO_BUSY',
  'REPLICA_REFUSED',
  'SCHEMA_MISSING',
  'SCHEMA_NEWER',
])

/** Whether an error of the store says that it cannot be asked, not that a message is bad. */
export function isTrouble(error: unknown): boolean {
  return error instanceof OnceError && TROUBLE.has(error.code)
}

const ENTITY_BYTES_MAX = 255
const BIGINT_MAX = 9_223_372_036_854_775_807n

function checkedEntity(entity: unknown): string {
  if (typeof entity !== 'string' || entity === '' || entity.includes('\0') || !entity.isWellFormed()) {
    throw new TypeError('ifNewer: entity takes a non-empty string without U+0000 and lone surrogates')
  }
  if (Buffer.byteLength(entity) > ENTITY_BYTES_MAX) {
    throw new TypeError(`ifNewer: entity has more than ${ENTITY_BYTES_MAX} bytes`)
  }
  return entity
}

function checkedVersion(version: unknown): bigint {
  if (typeof version === 'number' && !Number.isSafeInteger(version)) {
    throw new TypeError('ifNewer: version takes a whole number; give large ones as bigint')
  }
  if (typeof version !== 'number' && typeof version !== 'bigint') {
    throw new TypeError(`ifNewer: version takes a number or a bigint, got ${typeof version}`)
  }
  const exact = BigInt(version)
  if (exact > BIGINT_MAX || exact < -BIGINT_MAX) throw new TypeError('ifNewer: version does not fit 64 bits')
  return exact
}
