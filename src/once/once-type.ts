/**
 * Once: the one object that an application uses. ./create-once.ts implements it.
 *
 * @module
 */

import type { LiveAdmin } from '../admin/admin-type.ts'
import type { MigrateOptions, MigrationReport } from '../contracts/store/migration.ts'
import type { UserStatement } from '../contracts/store/operation/operation-store.ts'
import type { LibraryTransaction } from '../contracts/store/transaction/orm-transaction-types.ts'
import type { RefusedEffect } from '../domain/effect/refused-error.ts'
import type { Inbox, LiveInboxOptions } from '../domain/inbox/hosted/options.ts'
import type { Consumer, LiveConsumerOptions } from '../domain/inbox/options.ts'
import type { BatchKindOptions, LiveKindOptions } from '../domain/job/define-options.ts'
import type { KeyedKind, LiveKind } from '../domain/job/kind.ts'
import type { RunOptions, StopOptions } from '../domain/job/options.ts'
import type { LiveOp } from '../domain/job/step/op.ts'
import type { LiveRefundKind, RefundOptions } from '../domain/job/step/refund-job.ts'
import type { WorkerOptions, WorkOptions } from '../domain/job/worker/options.ts'
import type { Worker } from '../domain/job/worker/worker-type.ts'
import type { CloseOptions } from '../domain/lifecycle/close-and-health.ts'
import type { OnceHealth } from '../domain/lifecycle/health.ts'
import type { TimedWorkOptions } from '../domain/lifecycle/timed-options.ts'
import type { Working } from '../domain/lifecycle/work.ts'
import type { WorkLeft } from '../domain/lifecycle/work-left.ts'
import type { Listeners, ListenOptions, LiveListener } from '../domain/listener/options.ts'
import type { InTransaction } from '../domain/operation/in-callers-transaction.ts'
import type { Operation, Outcome, RejectionOf } from '../domain/operation/operation.ts'
import type { StatementOptions, TransactionOptions } from '../domain/operation/options.ts'
import type { Rejected } from '../domain/operation/rejected.ts'
import type { Storable } from '../domain/operation/storable-types.ts'
import type { Payment } from '../domain/payment/refund-kind.ts'
import type { Checkpoint, Chunk, ChunkOptions, LiveChunkContext, StreamReference } from '../domain/progress/chunk.ts'
import type { RelayOptions } from '../domain/relay/options.ts'
import type { Relay } from '../domain/relay/relay.ts'
import type { Scheduler, SchedulerOptions } from '../domain/schedule/index.ts'
import type { LiveWorkContext } from '../domain/transaction/context.ts'
import type { OnceEvent } from '../shared/events/event.ts'
import type { InputOf, StandardSchema } from '../shared/standard-schema.ts'

type KindWith<Key, Tx, Payload, Result> = [Key] extends [object]
  ? KeyedKind<Tx, Payload, Result>
  : LiveKind<Tx, Payload, Result>

type EarlierPayload<Schema, Payload> = Schema extends undefined ? Payload : never

/**
 * The object from `createOnce`. Later releases add members, so type a test double with `Pick`.
 *
 * - Writes to your database: `transaction`, `statement`, `in`, `chunk`, `checkpoint`.
 * - Calls to other services, and jobs: `run`, `define`, `defineRefund`, `work`, `worker`, `schedule`, `stop`.
 * - Messages: `listen`, `relay`, `consumer`, `wake`.
 * - Setup and operations: `migrate`, `check`, `health`, `close`, `subscribe`, `admin`.
 */
export interface LiveOnce<Tx> extends AsyncDisposable {
  /** Functions for operators: list and repair stuck work, and delete expired data. */
  readonly admin: LiveAdmin
  /**
   * Runs `work` in a database transaction and stores its outcome in the same transaction. Later calls with the same
   * scope, key and payload return that outcome without running `work`.
   *
   * At most one outcome commits, together with the writes of `work` and its messages. `work` itself may start more than
   * once: it starts again in a new transaction after a deadlock or a crash. So write through `tx`, and call other
   * services with `once.run`.
   *
   * @remarks
   * A redirect that `work` throws, as in Next.js, rolls the transaction back. If `work` may have written, a TypeError takes its
   * place, so that no customer sees a page of success. Redirect after the call. After SET ROLE on `tx`, send RESET ROLE before you
   * start a job or return, because that role may lack rights on the package's tables.
   *
   * @returns `state` is `succeeded`, with `value`, or `rejected`, with `rejection`. `replayed` is true if the outcome
   *   was already stored.
   * @throws {OnceError} `IDEMPOTENCY_KEY_REUSED`: the key was used with another payload. `OPERATION_IN_PROGRESS`:
   *   another process works on it. `COMMIT_UNRESOLVED`, `STORE_UNAVAILABLE`, `TOO_BUSY`: retry with the same key.
   *   `OUTCOME_NOT_REPRESENTABLE`, `OUTCOME_TOO_LARGE`: the result cannot be stored. `NOT_A_TRANSACTION`,
   *   `NESTED_OPERATION`: wrong use of `tx` or `once` in `work`. `IDEMPOTENCY_KEY_MISSING`, `IDEMPOTENCY_KEY_INVALID`,
   *   `SCHEMA_MISSING`, `REPLICA_REFUSED`. In all these cases nothing is committed, except perhaps after
   *   `COMMIT_UNRESOLVED`. Errors of `work` reach the caller unchanged, and everything is rolled back.
   * @example
   * const operation = { scope: 'orders.create', key: 'tap-1', payload: { cents: 4200 } }
   * const { value, replayed } = await once.transaction(operation, async ({ tx }) => {
   *   const { rows } = await tx.query<{ id: number }>('insert into orders (cents) values ($1) returning id', [4200])
   *   return rows[0]
   * })
   */
  transaction<W>(
    operation: Operation,
    work: (context: LiveWorkContext<Tx>) => Storable<W>,
    options?: TransactionOptions,
  ): Promise<Outcome<Exclude<Awaited<W>, Rejected<unknown>>, RejectionOf<W>>>
  /**
   * Runs one SQL statement and stores its outcome with it, in a single round trip. This is the fastest form. The
   * outcome is the list of rows that the statement returns, as JSON; cast types that JSON cannot keep, such as bigint
   * and numeric, to text.
   *
   * A duplicate runs the statement again, but the database rolls it back.
   *
   * @remarks
   * It sends no events, and stores no rejections.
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
   * more than once. An unfinished operation only continues if it is called again with the same key; if it must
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
    handler: (op: LiveOp<Tx>) => Storable<W>,
    options?: RunOptions,
  ): Promise<Outcome<Exclude<Awaited<W>, Rejected<unknown>>, RefusedEffect | RejectionOf<W>>>
  /**
   * Defines a kind of job: a handler with a name and a version. Its payloads are stored, so that any process with this
   * definition can run and continue its jobs.
   *
   * @throws {TypeError} An invalid name, or an option out of range.
   */
  define<Payload, Result, Schema = undefined, Key = unknown>(
    name: string,
    options: (
      | LiveKindOptions<Tx, Payload, Storable<Result>, EarlierPayload<Schema, Payload>, InputOf<Schema, Payload>>
      | BatchKindOptions<Tx, Payload, Result, EarlierPayload<Schema, Payload>, InputOf<Schema, Payload>>
    ) & {
      readonly schema?: (Schema & StandardSchema<unknown, Payload>) | undefined
      readonly key?: Key
    },
  ): KindWith<Key, Tx, InputOf<Schema, Payload>, Awaited<Result>>
  /**
   * Defines a kind that gives payments back, for `undo` and `whenUnused`. Each payment has one job, whose payload is `{ id }`.
   * If the provider refuses the refund, the job is parked.
   *
   * @remarks
   * The kind needs the same store as the paying operation, a longer `retentionMs`, and `encryption` if that operation has it. It needs
   * `perTenant: true` if the paying kind has a `scope`, and must not have it if that kind has only a `key`. Otherwise `undo` and
   * `whenUnused` throw a `TypeError`.
   * `undo` starts the job even if nothing was paid, so the handler may end after it has only looked at the payment. The payment is listed
   * for a person if the job ends without a refund that was due, or refunds less than `facts.amount`. `deliver` knows no amount, so let the
   * handler ask the provider for it.
   * A job without any call is trusted, so one that credits a wallet should read the amount in its transaction.
   *
   * @throws {TypeError} A wrong option.
   */
  defineRefund<Result, PerTenant extends boolean = false, Tenant = string>(
    name: string,
    options: RefundOptions<Tx, Payment<PerTenant, Tenant>, Storable<Result>> & {
      readonly perTenant?: PerTenant | undefined
    },
  ): LiveRefundKind<Tx, Payment<PerTenant, Tenant>, Awaited<Result>>
  /**
   * For a host without a long-lived process: does the jobs, schedules, events and the purge that are due within `forMs`, then stops
   * and returns what is left. It returns early if nothing more becomes due in time. Inside a guarded transaction it begins after the
   * commit, so do not await it there. Calls may overlap.
   *
   * @remarks
   * With `forMs: 50_000`, jobs start during the first 34 seconds. Running ones get twelve more, and begin no call to a provider after the
   * first five of those. A handler that ignores its aborted signal can commit nothing. From the third stop in a row without a finished
   * step or chunk, each stop counts as a failure of the job. A listener's handler fails as soon as it is too long for a whole call.
   * Due jobs of a kind that no call knows are reported at once.
   *
   * @throws {OnceError} SCHEMA_MISSING; STORE_UNAVAILABLE if the database does not answer at the end.
   * @example
   * const left = await once.work({ forMs: 50_000 })
   */
  work(options: TimedWorkOptions<Tx>): Promise<WorkLeft>
  /**
   * Runs the jobs of every kind, all schedules, and the retries of failed webhook events, also those that are defined later.
   * It leaves out a kind while a worker or listener of this `once` runs it. A second call returns the same object.
   *
   * @remarks
   * It resolves after the due ticks are stored, so a short-lived process can await `drain()` and then `once.close()`. It leaves out a
   * schedule whose `start` or `stop` you call. The first call rejects if a kind or schedule is defined twice. After it, a definition
   * replaces the earlier one, as a hot reload needs.
   *
   * @throws {OnceError} Errors that waiting cannot solve, such as SCHEMA_MISSING. Then nothing runs, and you can call it again.
   * @example
   * await once.work({ concurrency: 20 })
   */
  work(options?: WorkOptions): Promise<Working>
  /** A worker that starts and continues jobs of these kinds until it is stopped. */
  worker(options: WorkerOptions<Tx>): Worker
  /**
   * Starts one job of `kind` for each tick of a schedule. Run it in every process: each tick still gets one job. Ticks
   * follow the clock of the database.
   *
   * @remarks
   * `once.work` starts it; without a worker, call its `start()`. If a tick was missed before its times were changed, `catchUp` applies to
   * the new times from that tick on. All schedules of one `createOnce` together use at most two connections.
   *
   * A schedule with the name and scope of another one, but with another kind, waits and is listed as `schedule-shared`. It begins after
   * the processes with the former kind have stopped, or 30 seconds after their crash. It then starts the ticks of that time, or only the
   * latest with `overlap: 'skip'` or `'replace'`.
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
   * @remarks
   * A position may have 64 KiB.
   *
   * @throws {OnceError} The errors of `transaction`; OPERATION_IN_PROGRESS while another process works on this stream.
   */
  chunk<Position>(
    options: ChunkOptions,
    work: (context: LiveChunkContext<Tx, Position>) => Promise<Position | undefined> | Position | undefined,
  ): Promise<Chunk<Position>>
  /** Returns the position of a stream. */
  checkpoint<Position>(stream: StreamReference): Promise<Checkpoint<Position>>
  /**
   * Stops `run` in this process. No new handler starts. Running handlers get up to `stopTimeoutMs` (default 25_000) to
   * finish, then they are aborted and their operations released. After half of that time, one is released before its next call
   * to a provider. Their callers, and all later callers of `run`, get LEASE_LOST. It stops no other part; `close` does.
   */
  stop(options?: StopOptions): Promise<void>
  /**
   * Stops everything that this object has started: schedules, consumers, listeners and workers, then `run`, and last the relays,
   * which get 5 seconds to publish the last messages. Close your server before, and end your pool afterwards. Further calls wait
   * for the first, and no part starts any more. If a part does not stop in time, it warns and resolves. It waits for handlers, so
   * a handler must not await it.
   *
   * @throws {TypeError} An unknown option, or a value out of range.
   */
  close(options?: CloseOptions): Promise<void>
  /**
   * For a readiness check. It answers within 2 seconds, asks the database at most once a second, and never rejects. The
   * answer holds only codes and the names of parts.
   */
  health(): Promise<OnceHealth>
  /**
   * Guards work inside a transaction that you opened yourself: claims, outcomes and messages.
   *
   * @remarks
   * It takes a client after BEGIN, the transaction object of Prisma, Sequelize, Knex, Kysely, Drizzle or postgres.js, the entity
   * manager of a transaction of TypeORM or MikroORM, or TypeORM's query runner after `startTransaction()`.
   *
   * Calls on a transaction that has ended fail with NOT_A_TRANSACTION. Drizzle has one gap: if you first pass its `tx` after the
   * end, and the connection is in another transaction by then, that goes unnoticed. If you roll back to a savepoint while
   * `outbox.add` or `startIn` is running, that call fails and adds nothing. After a deadlock (40P01) or a serialization failure
   * (40001), run your transaction again.
   */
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
  consumer<Body = unknown>(options: LiveConsumerOptions<Tx, Body>): Consumer
  /**
   * A consumer without a loop, for a host that delivers the messages: a function, a framework or your own loop. It shares
   * marks and quarantine with a consumer of the same name.
   *
   * @throws {TypeError} An unknown option, or a value out of range.
   * @throws {OnceError} HORIZON_TOO_SHORT if messages can be delivered again after the inbox has forgotten them.
   */
  inbox<Body = unknown>(options: LiveInboxOptions<Tx, Body>): Inbox
  /**
   * Delivers the messages of the outbox to these listeners, without a broker. Call it in every process: each listener
   * still gets a message once. Keep the names, because subscriptions and waiting messages are stored under them.
   *
   * @returns The running listeners. They get every message of their topics that commits from then on.
   * @throws {TypeError} An invalid listener or option, or a relay already publishes this outbox and `broker` is missing.
   * @throws {OnceError} SCHEMA_MISSING, STORE_UNAVAILABLE.
   */
  listen<Bodies extends Record<string, unknown>>(
    listeners: { readonly [Name in keyof Bodies]: LiveListener<Tx, Bodies[Name]> },
    options?: ListenOptions,
  ): Promise<Listeners>
  /**
   * Makes relays look for messages now. Useful after you committed a transaction of your own; without it they find
   * the messages at their next poll.
   */
  wake(): void
  /**
   * Calls `listener` with the events of all parts. It changes neither warnings nor `onEvent` callbacks. If it throws, that is
   * reported once, and the work continues.
   *
   * @remarks
   * The same events go to the channel `effectively-once` of `node:diagnostics_channel`. If a subscriber of that channel throws,
   * Node.js raises an uncaught exception. A crash loses events, so never use them for bookkeeping.
   *
   * @returns A function that unsubscribes.
   */
  subscribe(listener: (event: OnceEvent) => unknown): () => void
  /**
   * Creates or updates the tables. Safe to call in several processes at once.
   *
   * @remarks
   * With nothing to do, it only reads. On PostgreSQL it replaces all SQL functions in one transaction, and keeps their grants.
   * An older release never puts its own functions back.
   */
  migrate(options?: MigrateOptions): Promise<MigrationReport>
  /**
   * Checks the database.
   *
   * @remarks
   * Await it before you listen, so that missing tables stop the start. Without it or `migrate`, the package checks the tables half a
   * second after the first guarded route is defined, and only logs `tables-not-ready`. It skips that with `NODE_ENV=test` and under
   * `node --test`. That check uses your pool, so a script that imports your routes should end the pool.
   *
   * @throws {OnceError} SCHEMA_MISSING, SCHEMA_NEWER or REPLICA_REFUSED if this release cannot work with it.
   */
  check(): Promise<void>
}
