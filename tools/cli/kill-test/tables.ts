/**
 * Tables: which of the application's tables change, and the lock that holds a guarded request before its commit.
 *
 * @module
 */

import { ENCRYPTED } from '../../../src/contracts/store/job/step-formats.ts'
import type { Session } from '../../probe/database.ts'
import { UsageError } from '../io.ts'

const TABLES = `select format('%I.%I', schemaname, relname) from pg_stat_user_tables
where (schemaname <> $1 or relname ~ '^ledger_') and schemaname !~ '^pg_temp'
  and relname <> all ($2::text[]) and schemaname || '.' || relname <> all ($2::text[])
order by 1`
const RECORDS = `select to_regclass(format('%I.operation', $1::text))::text`
const LOCK = "hashtextextended('effectively-once kill-test', 0)"
/** The end of the session drops it, and the trigger with it. A guarded pool runs deferred triggers early, by SET CONSTRAINTS. */
const WAIT = `create function pg_temp.kill_test() returns trigger language plpgsql as $$
declare
  stack text;
begin
  get diagnostics stack = pg_context;
  if stack !~ 'set constraints' then perform pg_advisory_xact_lock_shared(${LOCK}); end if;
  return null;
end $$`
/** A route's record, or the claim of a leased operation. Another transaction that starts a job or stores an outcome must commit. */
const IS_OF_REQUEST = `new.response is not null or new.outcome like '{"http":%' or new.scope like '%"webhook:%' and new.kind is null
  or new.fence is not null and (new.kind is null or new.kind like 'finish:%')`
const SORTS = {
  job: 'kind is not null',
  request: `(${IS_OF_REQUEST})`,
  /** It may be a route's, or that of another transaction in the handler. */
  unreadable: `kind is null and response is null and outcome_version > ${ENCRYPTED}`,
}
const NO_PRIVILEGE = '42501'
const HELD = 'select pid from pg_locks where not granted and pg_backend_pid() = any (pg_blocking_pids(pid))'
const HELD_WRITERS = `select pid from pg_locks
where pid in (${HELD}) and mode = 'RowExclusiveLock' and relation = any ($1::text[]::regclass[])`
const END_HELD = `select pg_terminate_backend(pid, 10000) from (${HELD}) as held`

export class Tables {
  readonly #session: Session
  readonly #names: readonly string[]
  readonly #records: string

  private constructor(session: Session, names: readonly string[], records: string) {
    this.#session = session
    this.#names = names
    this.#records = records
  }

  /** Call this after the server's start, which may create tables. */
  static async read(session: Session, schema: string, ignored: readonly string[]): Promise<Tables> {
    const records = (await session.rows(RECORDS, [schema]))[0]?.[0]
    if (typeof records !== 'string')
      throw new UsageError(`The database has no tables in schema ${schema}. Run migrate, or give --schema`)
    const names = (await session.rows(TABLES, [schema, ignored])).map(([name]) => String(name))
    // Without this, a policy would hide rows instead of failing the query.
    await session.rows('set row_security = off')
    return new Tables(session, names, records)
  }

  /** Returns a function that names the tables whose rows have changed since this call. */
  async watch(): Promise<() => Promise<readonly string[]>> {
    // sql-built: names that the server has quoted.
    const sums = this.#names.map((name) => `(select sum(hashtextextended(row(t.*)::text, 0))::text from ${name} t)`)
    // sql-built: the sums above.
    const text = `select unnest(array[${sums.join()}]::text[])`
    const before = await this.#session.rows(text).catch(askForOwner)
    return async () => {
      const now = await this.#session.rows(text)
      return this.#names.filter((_, at) => now[at]?.[0] !== before[at]?.[0])
    }
  }

  /** Returns a function that counts the records of a sort that have been stored since this call. */
  async watchRecords(): Promise<(sort: keyof typeof SORTS) => Promise<number>> {
    const since = (await this.#session.rows('select clock_timestamp()::text'))[0]?.[0]
    return async (sort) => {
      // sql-built: a name that the server has quoted, and a constant.
      const text = `select count(*) from ${this.#records} as new where created_at > $1 and ${SORTS[sort]}`
      return Number((await this.#session.rows(text, [since]).catch(askForOwner))[0]?.[0])
    }
  }

  /** Holds a request at its commit. */
  async hold(): Promise<void> {
    // sql-built: a name that the server has quoted, and a constant.
    const trigger = `create constraint trigger kill_test after insert or update on ${this.#records}
      initially deferred for each row when (${IS_OF_REQUEST}) execute function pg_temp.kill_test()`
    for (const statement of [WAIT, trigger]) await this.#session.rows(statement).catch(askForOwner)
    await this.#session.rows('begin isolation level read committed')
    // sql-built: a constant.
    await this.#session.rows(`select pg_advisory_xact_lock(${LOCK})`)
  }

  async holdsAny(): Promise<boolean> {
    return (await this.#session.rows(HELD)).length > 0
  }

  /** A claim that is committed before the handler runs is held without having written. */
  async holdsWriter(): Promise<boolean> {
    return (await this.#session.rows(HELD_WRITERS, [this.#names])).length > 0
  }

  /** The server does not notice a dead client while it waits, and its COMMIT may already be there. */
  async endHeld(): Promise<void> {
    await this.#session.rows(END_HELD)
    await this.#session.rows('rollback')
    await this.#session.rows('drop function pg_temp.kill_test() cascade')
  }
}

function askForOwner(error: unknown): never {
  if (Reflect.get(Object(error), 'code') !== NO_PRIVILEGE) throw error
  throw new UsageError(
    `${(error as Error).message}. Give --database a role that owns the tables and sees all their rows`,
  )
}
