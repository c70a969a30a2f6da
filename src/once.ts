/**
 * Once: the one object that an application makes, from live objects it already has.
 *
 * @module
 */

import type { Act } from './contracts/store/act.ts'
import type { JobEvent, JobSummary, ResolveAnswer } from './contracts/store/job.ts'
import type { LibraryTransaction } from './contracts/store/library-transaction.ts'
import type { MigrateOptions, MigrationReport } from './contracts/store/migration.ts'
import type { UserStatement } from './contracts/store/operation.ts'
import type { Store } from './contracts/store/store.ts'
import type { UnaccountedEffect } from './contracts/store/unaccounted.ts'
import type { RefusedEffect } from './domain/effect/failure.ts'
import type { Reconciled } from './domain/effect/options.ts'
import { createConsumer } from './domain/inbox/create-consumer.ts'
import type { Consumer, ConsumerOptions } from './domain/inbox/options.ts'
import { createWorker } from './domain/job/create-worker.ts'
import { defineKind, type Kind, type KindOptions } from './domain/job/kind.ts'
import type { Op } from './domain/job/op.ts'
import type { OperationReference, ResolveReference, UnaccountedFilter, UnfinishedFilter } from './domain/job/resolve.ts'
import { runLeased } from './domain/job/run.ts'
import type { RunOptions, StopOptions } from './domain/job/settings.ts'
import { stopRuns } from './domain/job/stop.ts'
import type { Worker } from './domain/job/worker.ts'
import type { WorkerOptions } from './domain/job/worker-options.ts'
import type { Listener, Listeners, ListenOptions } from './domain/listener/options.ts'
import type { WorkContext } from './domain/operation/attempt.ts'
import { type Engine, lendEngine } from './domain/operation/engine.ts'
import { InFlight } from './domain/operation/in-flight.ts'
import { type InTransaction, inTransaction } from './domain/operation/inner.ts'
import type { Operation, Outcome, RejectionOf } from './domain/operation/operation.ts'
import type { StatementOptions, TransactionOptions } from './domain/operation/options.ts'
import { OUTCOME_BYTES_MAX } from './domain/operation/outcome.ts'
import type { Rejected } from './domain/operation/rejected.ts'
import type { RouteCounts } from './domain/operation/route-counts.ts'
import { Runs } from './domain/operation/runs.ts'
import { runStatement } from './domain/operation/statement.ts'
import type { Storable } from './domain/operation/storable.ts'
import { runTransaction } from './domain/operation/transaction.ts'
import { createRelay } from './domain/outbox/create-relay.ts'
import { type OutboxOptions, outboxLimits } from './domain/outbox/options.ts'
import type { Relay } from './domain/outbox/relay.ts'
import type { RelayOptions } from './domain/outbox/relay-options.ts'
import {
  type Checkpoint,
  type Chunk,
  type ChunkContext,
  type ChunkOptions,
  readCheckpoint,
  runChunk,
  type StreamReference,
} from './domain/progress/chunk.ts'
import type {
  DiscardedMessage,
  DiscardReference,
  Quarantined,
  QuarantineFilter,
  QuarantineReference,
  RedrivenMessage,
} from './domain/repair/quarantine.ts'
import type { PurgeOptions } from './domain/retention/options.ts'
import type { PurgeReport } from './domain/retention/purge.ts'
import { createScheduler, type Scheduler, type SchedulerOptions } from './domain/schedule/index.ts'
import { type FingerprintSecrets, validateFingerprintSecrets } from './fingerprint/stored.ts'
import { FirstUse } from './shared/first-use.ts'
import { booleanOption, describe, integerOption, refuseUnknownOptions } from './shared/options.ts'
import { Reporter, type Warning } from './shared/reporter.ts'
import type { Wake } from './shared/wake.ts'

export interface OnceOptions<Tx> {
  /** The database, for example `postgres(pool)`. */
  readonly store: Store<Tx>
  /** Secrets for the stored fingerprints (HMAC-SHA-256). Without them, short payloads can be guessed from the table. */
  readonly secrets?: FingerprintSecrets | undefined
  /** Lanes and size limits of messages. */
  readonly outbox?: OutboxOptions | undefined
  /** Largest result of an operation, bytes of JSON. Default 262_144; 1_024 to 16_777_216. */
  readonly outcomeBytesMax?: number | undefined
  /**
   * Called with warnings about configuration and use, once for each cause. Default: one line each on the console
   * (stderr).
   */
  readonly onEvent?: ((event: Warning) => unknown) | undefined
  /** Turns off warnings on the console. Default false. */
  readonly quiet?: boolean | undefined
}

/** Functions for operators. */
export interface OnceAdmin {
  /** Requests to each guarded route in this process since it started: all, without a key, replayed and refused. */
  routeCounts(): RouteCounts[]
}

export interface Once<Tx> {
  /** Functions for operators. */
  readonly admin: OnceAdmin
  /**
   * Runs `work` in a database transaction and stores its outcome in the same transaction. Later calls with the same
   * scope, key and payload return that outcome without running `work`.
   *
   * At most one outcome commits, together with the writes of `work` and its messages. `work` itself may start more than
   * once: it starts again in a new transaction after a deadlock or a crash, and for a duplicate the code before its
   * first statement may run. So write through `tx`, and call other services with `once.run`.
   *
   * @returns `state` is `succeeded`, with `value`, or `rejected`, with `rejection`. `replayed` is true if the outcome
   *   was already stored.
   * @throws {OnceError} `IDEMPOTENCY_KEY_REUSED`: the key was used with another payload. `OPERATION_IN_PROGRESS`:
   *   another process works on it. `COMMIT_UNRESOLVED`, `STORE_UNAVAILABLE`, `TOO_BUSY`: retry with the same key.
   *   `OUTCOME_NOT_REPRESENTABLE`, `OUTCOME_TOO_LARGE`: the result cannot be stored. `NOT_A_TRANSACTION`,
   *   `NESTED_OPERATION`: wrong use of `tx` or `once` in `work`. `IDEMPOTENCY_KEY_MISSING`, `IDEMPOTENCY_KEY_INVALID`,
   *   `SCHEMA_MISSING`, `REPLICA_REFUSED`. In all these cases nothing is committed, except perhaps after
   *   `COMMIT_UNRESOLVED`. Errors of `work` reach the caller unchanged, and everything is rolled back.
   */
  transaction<W>(
    operation: Operation,
    work: (context: WorkContext<Tx>) => Storable<W>,
    options?: TransactionOptions,
  ): Promise<Outcome<Exclude<Awaited<W>, Rejected<unknown>>, RejectionOf<W>>>
  /**
   * Runs one SQL statement and stores its outcome with it, in a single round trip. This is the fastest form. The
   * outcome is the list of rows that the statement returns, as JSON; cast types that JSON cannot keep, such as bigint
   * and numeric, to text.
   *
   * A duplicate runs the statement again, but the database rolls it back.
   *
   * @throws {OnceError} The errors of `transaction`.
   */
  statement<Row = Record<string, unknown>>(
    operation: Operation,
    statement: UserStatement,
    options?: StatementOptions,
  ): Promise<Outcome<Row[]>>
  /**
   * Runs work that calls other services. This process holds the operation while the handler runs. If the process
   * crashes, another caller takes the operation over and continues after the last completed step of `op`.
   *
   * At most one outcome is stored. A process that lost the operation cannot store anything more. The handler may start
   * more than once. An unfinished operation only continues when somebody calls again with the same key; if it must
   * continue by itself, use `define` and `worker`.
   *
   * @returns As `transaction`. If a provider refuses an effect and the handler does not catch that, the outcome is
   *   `rejected`, so check `state` before you use `value`.
   * @throws {OnceError} `OUTCOME_UNKNOWN`: a call may or may not have taken effect. `OPERATION_PARKED`: it crashed or
   *   failed too often. `LEASE_LOST`: this process lost the operation. `STEP_CHANGED`: the code does not match the
   *   stored steps. `IDEMPOTENCY_KEY_REUSED`, `OPERATION_IN_PROGRESS`, `NOT_APPLIED`, `RESULT_UNAVAILABLE`,
   *   `STORE_UNAVAILABLE`, `NESTED_OPERATION`, ... Errors of the handler reach the caller unchanged; a later call
   *   continues the operation.
   */
  run<W>(
    operation: Operation,
    handler: (op: Op<Tx>) => Storable<W>,
    options?: RunOptions,
  ): Promise<Outcome<Exclude<Awaited<W>, Rejected<unknown>>, RefusedEffect | RejectionOf<W>>>
  /**
   * Defines a kind of job: a handler with a name and a version. Its payloads are stored, so that any process with this
   * definition can run and continue its jobs.
   *
   * @throws {TypeError} An invalid name, or an option out of range.
   */
  define<Payload, Result>(
    name: string,
    options: KindOptions<Tx, Payload, Storable<Result>>,
  ): Kind<Tx, Payload, Awaited<Result>>
  /** A worker that starts and continues jobs of these kinds until it is stopped. */
  worker(options: WorkerOptions<Tx>): Worker
  /**
   * Starts one job of `kind` for each tick of a schedule. Run it in every process: each tick still gets one job. Ticks
   * follow the clock of the database.
   *
   * @throws {TypeError} An invalid name, cron expression or time zone, or an option out of range.
   */
  schedule<Payload>(name: string, options: SchedulerOptions<Tx, Payload>): Scheduler
  /**
   * Processes the next part of a stream, such as an import. `work` gets the position that the previous chunk returned,
   * and returns the next position as plain JSON data. The position commits together with the writes and messages of
   * `work`. If there is nothing to do, return undefined: then everything is rolled back and the position stays.
   *
   * Chunks of one stream commit one after the other, whichever process runs them. `work` may start more than once for a
   * chunk.
   *
   * @throws {OnceError} The errors of `transaction`; OPERATION_IN_PROGRESS while another process works on this stream.
   */
  chunk<Position>(
    options: ChunkOptions,
    work: (context: ChunkContext<Tx, Position>) => Promise<Position | undefined> | Position | undefined,
  ): Promise<Chunk<Position>>
  /** Returns the position of a stream. */
  checkpoint<Position>(stream: StreamReference): Promise<Checkpoint<Position>>
  /**
   * Records what really happened to an effect or operation with an unknown result: `found(value)` or `notApplied()`.
   * For webhooks, scripts and people; written to the audit log. Every key that the provider ever got names its effect.
   *
   * @returns `unaccounted` if the effect already has another result, so that this call happened in addition. See
   *   `unaccounted`.
   */
  resolve(reference: ResolveReference, proof: Reconciled<unknown>, act: Act): Promise<ResolveAnswer>
  /** Lets a parked operation run again, with new limits for crashes and failures. Written to the audit log. */
  redrive(reference: OperationReference, act: Act): Promise<'redriven' | 'notFound' | 'busy'>
  /** Messages in quarantine: those that could not be published, and those that a consumer could not process. */
  quarantined(filter?: QuarantineFilter): Promise<Quarantined>
  /**
   * Sends messages back from quarantine, to the outbox or to their consumer, with the same ids and new attempts.
   * Messages of the outbox that wait for their next attempt are sent at once. Written to the audit log.
   *
   * @returns One answer for each id.
   * @throws {TypeError} `actor` or `reason` is missing, or an id is invalid.
   */
  redriveMessages(reference: QuarantineReference, act: Act): Promise<readonly RedrivenMessage[]>
  /**
   * Deletes messages in quarantine for good. Messages of the outbox that waited behind them are published; a message
   * that the broker delivers again is treated as new. Written to the audit log.
   *
   * @returns One answer for each id.
   * @throws {TypeError} `actor` or `reason` is missing, or an id is invalid.
   */
  discardMessages(reference: DiscardReference, act: Act): Promise<readonly DiscardedMessage[]>
  /**
   * Unfinished jobs and operations of `run`, oldest first. By default those that are parked or have an unknown result.
   */
  unfinished(filter?: UnfinishedFilter): Promise<readonly JobSummary[]>
  /**
   * Calls to providers that took effect in addition to the recorded result, or may have: for example a card that was
   * charged twice, or a payment that arrived after its refusal. Oldest first. Each one stays in the list until
   * `accountFor`.
   */
  unaccounted(filter?: UnaccountedFilter): Promise<readonly UnaccountedEffect[]>
  /** Marks such a call as handled, because it was refunded or accepted. Written to the audit log. */
  accountFor(effect: { readonly providerKey: string }, act: Act): Promise<'accounted' | 'notFound' | 'busy'>
  /** The history of a job or an operation of `run`, oldest entry first. */
  history(reference: OperationReference): Promise<readonly JobEvent[]>
  /**
   * Stops `run` in this process. No new handler starts. Running handlers get up to `stopTimeoutMs` (default 10_000) to
   * finish, then they are aborted and their operations released. Their callers, and all later callers of `run`, get
   * LEASE_LOST.
   */
  stop(options?: StopOptions): Promise<void>
  /** Guards work inside a transaction that you opened yourself: claims, outcomes and messages. */
  in(tx: Tx | LibraryTransaction): InTransaction
  /**
   * A relay, which publishes the messages of committed transactions to a broker. Several relays share the work.
   *
   * @throws {TypeError} An unknown option, or a value out of range.
   */
  relay(options: RelayOptions): Relay
  /**
   * A consumer, which processes each message once. The message id, the writes of the handler and the messages it adds
   * commit together; after that the message is acknowledged.
   *
   * @throws {TypeError} An unknown option, or a value out of range.
   * @throws {OnceError} HORIZON_TOO_SHORT if messages can be delivered again after the consumer has forgotten them.
   */
  consumer(options: ConsumerOptions<Tx>): Consumer
  /**
   * Delivers the messages of the outbox to these listeners, without a broker. Call it in every process: each listener
   * still gets a message once. Keep the names, because subscriptions and waiting messages are stored under them.
   *
   * @returns The running listeners. They get every message of their topics that commits from then on.
   * @throws {TypeError} An invalid listener or option, or a relay already publishes this outbox and `broker` is missing.
   * @throws {OnceError} SCHEMA_MISSING, STORE_UNAVAILABLE.
   */
  listen(listeners: Readonly<Record<string, Listener<Tx>>>, options?: ListenOptions): Promise<Listeners>
  /**
   * Tells relays to look for messages now. Useful after you committed a transaction of your own; without it they find
   * the messages at their next poll.
   */
  wake(): void
  /**
   * Deletes expired data in short batches: outcomes, stored responses, message ids of consumers and, if you ask for it,
   * published messages. It never deletes anything that is unfinished, waiting or in quarantine. Call it every few
   * minutes, or run `effectively-once purge`; several processes may do so at once.
   *
   * @throws {OnceError} `STORE_UNAVAILABLE`, `SCHEMA_MISSING`, `REPLICA_REFUSED`. Batches before the error stay
   *   deleted.
   * @throws {TypeError} An unknown option, or a value out of range.
   */
  purge(options?: PurgeOptions): Promise<PurgeReport>
  /** Creates or updates the tables. Safe to call in several processes at once. */
  migrate(options?: MigrateOptions): Promise<MigrationReport>
  /**
   * Checks the database.
   *
   * @throws {OnceError} SCHEMA_MISSING, SCHEMA_NEWER or REPLICA_REFUSED if this release cannot work with it.
   */
  check(): Promise<void>
}

const upkeep = new FirstUse(() => import('./upkeep.ts'))
const listening = new FirstUse(() => import('./domain/listener/listen.ts'))

/**
 * Creates the object that an application uses for everything else. Create one for each process.
 *
 * @throws {TypeError} An unknown or invalid option.
 * @example
 * const once = createOnce({ store: postgres(pool) })
 */
export function createOnce<Tx>(options: OnceOptions<Tx>): Once<Tx> {
  if (typeof options !== 'object' || options === null) throw new TypeError('createOnce takes { store }')
  refuseUnknownOptions('createOnce', options, ['store', 'secrets', 'outbox', 'outcomeBytesMax', 'onEvent', 'quiet'])
  const { store, secrets, onEvent } = options
  if (typeof store !== 'object' || store === null || !('operations' in store)) {
    throw new TypeError('createOnce needs a store, for example postgres(pool)')
  }
  if (secrets !== undefined) validateFingerprintSecrets(secrets)
  if (onEvent !== undefined && typeof onEvent !== 'function') {
    throw new TypeError(`createOnce: onEvent must be a function, got ${describe(onEvent)}`)
  }
  const engine: Engine<Tx> = {
    store,
    secrets,
    outcomeBytesMax: integerOption('outcomeBytesMax', options.outcomeBytesMax, {
      min: 1_024,
      max: 16_777_216,
      default: OUTCOME_BYTES_MAX,
    }),
    outboxLimits: outboxLimits(options.outbox),
    inFlight: new InFlight(),
    runs: new Runs(),
    routeCounts: new Map(),
    tables: { checked: false },
    reporter: new Reporter({ onEvent, quiet: booleanOption('quiet', options.quiet, false) }),
  }
  const wakes = new Set<Wake>()
  const once: Once<Tx> = {
    admin: {
      routeCounts: () => Array.from(engine.routeCounts.values(), (one) => ({ ...one, refused: { ...one.refused } })),
    },
    run: (operation, handler, runOptions) => runLeased(engine, operation, handler, runOptions),
    define: (name, kindOptions) => defineKind(engine, { ring: () => ringAll(wakes) }, name, kindOptions),
    worker: (workerOptions) => createWorker(engine, wakes, workerOptions),
    schedule: (name, scheduleOptions) => createScheduler(engine, { ring: () => ringAll(wakes) }, name, scheduleOptions),
    chunk: (chunkOptions, work) => runChunk(engine, chunkOptions, work),
    checkpoint: (stream) => readCheckpoint(engine, stream),
    resolve: async (reference, proof, act) => {
      const answer = await (await upkeep.get()).resolve(engine, reference, proof, act)
      ringAll(wakes)
      return answer
    },
    redrive: async (reference, act) => {
      const answer = await (await upkeep.get()).redrive(engine, reference, act)
      ringAll(wakes)
      return answer
    },
    quarantined: async (filter) => await (await upkeep.get()).quarantined(store, filter),
    redriveMessages: async (reference, act) => {
      const answers = await (await upkeep.get()).redriveMessages(store, reference, act)
      store.outbox.bell.ring()
      return answers
    },
    discardMessages: async (reference, act) => {
      const answers = await (await upkeep.get()).discardMessages(store, reference, act)
      store.outbox.bell.ring()
      return answers
    },
    unfinished: async (filter) => await (await upkeep.get()).unfinished(engine, filter),
    unaccounted: async (filter) => await (await upkeep.get()).unaccounted(engine, filter),
    accountFor: async (effect, act) => await (await upkeep.get()).accountFor(engine, effect, act),
    history: async (reference) => await (await upkeep.get()).history(engine, reference),
    stop: (stopOptions) => stopRuns(engine, stopOptions),
    transaction: (operation, work, transactionOptions) => runTransaction(engine, operation, work, transactionOptions),
    statement: (operation, statement, statementOptions) => runStatement(engine, operation, statement, statementOptions),
    in: (tx) => inTransaction(engine, tx),
    relay: (relayOptions) =>
      createRelay({ ...relayOptions, store: store.outbox }, async () =>
        (await import('./domain/listener/routing.ts')).relayRouting(engine),
      ),
    listen: async (...given) => await (await listening.get()).listen(engine, wakes, ...given),
    consumer: (consumerOptions) =>
      createConsumer(consumerOptions, {
        store: store.inbox,
        outbox: engine.outboxLimits,
        afterCommit: () => store.outbox.bell.ring(),
      }),
    purge: async (purgeOptions) => await (await upkeep.get()).purge(store, purgeOptions),
    wake: () => store.outbox.bell.ring(),
    migrate: (migrateOptions) => {
      engine.tables.checked ||= migrateOptions?.dryRun !== true
      return store.migrate(migrateOptions)
    },
    check: () => {
      engine.tables.checked = true
      return store.check()
    },
  }
  lendEngine(once, engine)
  return once
}

function ringAll(wakes: ReadonlySet<Wake>): void {
  for (const wake of wakes) wake.ring()
}
