/**
 * Table locks: locks in SHARE mode, under which reads pass and writes wait.
 *
 * The locks belong to a transaction on a connection of their own, so they end with it if the probe is interrupted or
 * killed. The server also ends that transaction if the probe is frozen.
 *
 * @module
 */

import { messageOf, type Session } from './database.ts'

/** A test cannot be done with this role or in this state of the database. The message is the reason. */
export class NotRun extends Error {}

/** The first is shorter than `deadlock_timeout`, so the probe gives way to the service. The second outlasts autovacuum. */
const LOCK_TIMEOUTS_MS = [400, 2_000]
const FROZEN_MS = 10_000
const OTHER_TABLES_MAX = 500
const LOCK_NOT_AVAILABLE = ['55P03', '40P01']

const LIMITS = `select set_config('lock_timeout', $1, true), set_config('idle_in_transaction_session_timeout', $2, true)`

/** VACUUM and ANALYZE wait in the excluded mode, and are no requests. */
const WAITING = `select distinct pid from pg_locks
where not granted and locktype = 'relation' and mode <> 'ShareUpdateExclusiveLock'
  and database = (select oid from pg_database where datname = current_database())
  and pg_backend_pid() = any (pg_blocking_pids(pid))`

const QUEUED = 'select from pg_locks where pid = $1 and not granted'

/** `materialized` keeps the server from ending a session before it has checked the conditions. */
const CUT = `with chosen as materialized (
  select pid, query from (${WAITING}) as waiting join pg_stat_activity using (pid)
  where cardinality($1::int[]) = 0 or (pid <> all ($1) and state is not null and query = any ($2::text[])))
select pid, query from chosen where pg_terminate_backend(pid)`

/** Tables that a transaction is writing cannot be locked now, and are left out. */
const OTHER_TABLES = `select c.oid::regclass::text from pg_class c
where c.relkind in ('r', 'p') and not c.relispartition and c.relpersistence <> 't'
  and c.relnamespace not in ('pg_catalog'::regnamespace, 'information_schema'::regnamespace)
  and has_schema_privilege(c.relnamespace, 'usage') and has_table_privilege(c.oid, 'update, delete, truncate')
  and c.oid::regclass::text <> all ($1::text[])
  and not exists (select from pg_locks l
    where l.relation = c.oid and l.mode not in ('AccessShareLock', 'RowShareLock')
      and l.database = (select oid from pg_database where datname = current_database()))
order by 1 limit $2`

export class TableLocks {
  readonly #session: Session
  /** The process id and the statement of each session that was ended. */
  readonly #cut: unknown[][] = []

  private constructor(session: Session) {
    this.#session = session
  }

  /** Runs `use` with a session that has no locks yet, and releases its locks afterwards. */
  static async during<T>(connect: () => Promise<Session>, use: (locks: TableLocks) => Promise<T>): Promise<T> {
    const session = await connect().catch((error: unknown) => Promise.reject(new NotRun(messageOf(error))))
    try {
      await session.rows('begin read write')
      return await use(new TableLocks(session))
    } finally {
      await session.end()
    }
  }

  /** @throws {NotRun} */
  async lock(tables: readonly string[]): Promise<void> {
    if (tables.length === 0)
      throw new NotRun('--count reads no table whose writes could be held. Count a table that the service writes')
    let failure: { readonly code?: string } | undefined
    for (const timeoutMs of LOCK_TIMEOUTS_MS) {
      failure = await this.#tryLock(tables, timeoutMs)
      if (failure === undefined) return
    }
    const step = LOCK_NOT_AVAILABLE.includes(failure?.code ?? '')
      ? 'End the open transaction that has written to it'
      : 'Give --database a role that may update it'
    throw new NotRun(`The probe cannot lock ${tables.join(', ')}: ${messageOf(failure)}. ${step}`)
  }

  /** Also locks the other tables, where the service may keep its keys. False if there are none, or if they are busy. */
  async lockOthers(except: readonly string[]): Promise<boolean> {
    const tables = (await this.#session.rows(OTHER_TABLES, [except, OTHER_TABLES_MAX])).map(([name]) => String(name))
    return tables.length > 0 && (await this.#tryLock(tables, LOCK_TIMEOUTS_MS[0])) === undefined
  }

  /**
   * Lets the waiting write pass, and returns when `next` holds the table. `next` queues behind that write, so the server
   * grants its lock at the commit, before the service can write again. @throws {NotRun}
   */
  async handOver(next: TableLocks, table: string, timeoutMs: number): Promise<void> {
    const [pid = []] = await next.#session.rows('select pg_backend_pid()')
    const locking = { ended: false }
    const release = async (): Promise<void> => {
      while (!locking.ended && (await this.#session.rows(QUEUED, pid)).length === 0);
      await this.releaseLast()
    }
    const locked = next.#tryLock([table], timeoutMs).finally(() => Object.assign(locking, { ended: true }))
    const [failure] = await Promise.all([locked, release()])
    if (failure !== undefined)
      throw new NotRun(`The probe cannot lock ${table} between two writes: ${messageOf(failure)}. Run it again`)
  }

  /** Releases the locks of the last call that took some. */
  async releaseLast(): Promise<void> {
    await this.#session.rows('rollback to savepoint held')
  }

  async release(): Promise<void> {
    await this.#session.rows('rollback')
  }

  /** The number of sessions that wait for these locks. */
  async waiting(): Promise<number> {
    return (await this.#session.rows(WAITING)).length
  }

  /**
   * Ends the sessions that wait for this locks, and no others. Later calls end only those that repeat a statement that was
   * cut, so the service can clean up. False if none was ended. @throws {NotRun}
   */
  async cutWaiting(): Promise<boolean> {
    try {
      // A transaction would otherwise see pg_stat_activity as it was at its first look.
      await this.#session.rows('select pg_stat_clear_snapshot()')
      const rows = await this.#session.rows(CUT, [this.#cut.map(([pid]) => pid), this.#cut.map(([, query]) => query)])
      this.#cut.push(...rows)
      return rows.length > 0
    } catch (error) {
      throw new NotRun(
        `The probe cannot end the session of the service: ${messageOf(error)}. Give --database the role that the service uses`,
      )
    }
  }

  /** Returns the error, if there is one. */
  async #tryLock(tables: readonly string[], timeoutMs: number | undefined): Promise<object | undefined> {
    await this.#session.rows('savepoint held')
    await this.#session.rows(LIMITS, [String(timeoutMs), String(FROZEN_MS)])
    try {
      // sql-built: names that the server has quoted.
      await this.#session.rows(`lock table ${tables.join(', ')} in share mode`)
      return undefined
    } catch (error) {
      await this.releaseLast()
      return error as object
    }
  }
}
