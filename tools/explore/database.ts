/**
 * Database: the PGlite of all runs. It saves the rows that a schedule begins with, puts them back, and reads when jobs are due.
 *
 * It takes none of PGlite's locks, because only one process at a time is let through.
 *
 * @module
 */

import { frame } from '../../src/adapters/stores/pglite/frame.ts'
import { REJECTION_POSITION } from '../../src/contracts/store/job/step-formats.ts'
import { PASSED_MARK } from '../../src/domain/stored/marks.ts'
import { withTimers } from './clock.ts'
import { SharedStatements } from './shared-statements.ts'
import type { Pglite } from './start-pglite.ts'

export interface DueJob {
  readonly dueAtMs: number
  readonly isLeased: boolean
  /** For a signal, or in a sleep. */
  readonly waits: boolean
  readonly waitsForSignal: boolean
  readonly failures: number
}

/** PostgreSQL's own objects have smaller ids. */
const FIRST_OID = 16_384

/** The protocol's call of `pg_current_snapshot()`, by its fixed id 5061 and without arguments. Unlike a query it needs no plan. */
const VERSION = /* @__PURE__ */ frame('F', /* @__PURE__ */ Buffer.from([0, 0, 0x13, 0xc5, 0, 0, 0, 0, 0, 0]))

const VACUUM_EVERY = 25

const FILLED_TABLES = `select format('%s.%I', relnamespace::regnamespace, relname) as name,
    (select string_agg(quote_ident(attname), ',') from pg_attribute
      where attrelid = pg_class.oid and attnum > 0 and not attisdropped and attgenerated = '') as columns
  from pg_class where oid >= ${FIRST_OID} and relkind = 'r' and relpersistence <> 't' and pg_relation_size(oid) > 0`

const STRUCTURE = `select sum(hashtext(part))::text as value from (
  select concat(attrelid, attname, atttypid, atttypmod, attnotnull) from pg_attribute where attrelid >= ${FIRST_OID}
  union all select concat(oid, relname) from pg_class where oid >= ${FIRST_OID}
  union all select oid::text from pg_constraint where oid >= ${FIRST_OID}
  union all select oid::text from pg_attrdef
  union all select enumlabel from pg_enum
  union all select prosrc from pg_proc where oid >= ${FIRST_OID}) as parts (part)`

const SET_SEQUENCES = `select format('select setval(%L, %s, %L);', format('%I.%I', schemaname, sequencename),
  coalesce(last_value, start_value), last_value is not null) as value from pg_sequences`

/** The package's append-only tables refuse a delete even in a replica's session. They still do in any other. */
const RELAX_TRIGGERS = `select format('alter table %s enable trigger %I;', tgrelid::regclass, tgname) as value
  from pg_trigger where tgenabled = 'A'`

export class Database {
  readonly statements: SharedStatements = new SharedStatements()
  /** A process has the session. */
  isTaken = false
  readonly #db: Pglite
  /** The package's, quoted. */
  #schema: string | undefined
  /** An insert for each table with rows. */
  readonly #rows = new Map<string, string>()
  #sequences = ''
  #structure: string | undefined
  #refills = 0
  /** A run has started jobs at the same instant, as a parent does. The places of their rows then decide which runs first. */
  #hasTies = false
  #version: string | undefined

  constructor(db: Pglite) {
    this.#db = db
  }

  async save(): Promise<void> {
    await this.#run(await this.#joined(RELAX_TRIGGERS))
    // If the application has chosen a schema, that one is newer than the default one.
    this.#schema = await this.#joined(`select relnamespace::regnamespace::text as value from pg_class
      where relname = 'inbox_quarantine' order by oid desc limit 1`)
    this.#rows.clear()
    for (const { name, columns } of await this.#run<{ name: string; columns: string }>(FILLED_TABLES)) {
      // sql-built: PostgreSQL has quoted the names and the rows.
      const rows = await this.#joined(`select quote_literal(array_agg(saved.*)::text) as value from only ${name} saved`)
      const from = `select ${columns} from unnest(${rows}::${name}[])`
      // sql-built: as above.
      if (rows !== '') this.#rows.set(name, `insert into ${name} (${columns}) overriding system value ${from};`)
    }
    this.statements.keepAnswers()
    this.#sequences = await this.#joined(SET_SEQUENCES)
    this.#structure = await this.#joined(STRUCTURE)
  }

  /** @returns false if the application's tables must be created: at first, and after a run has changed them. */
  async restore(): Promise<boolean> {
    if (this.#structure === undefined) return false
    await this.#run('discard temp; select pg_advisory_unlock_all()')
    if (this.#structure === (await this.#joined(STRUCTURE))) {
      // The row of the origin has another xmin now, and a poll that renews it would add a write to the run.
      await this.#refill([...this.#rows.values(), this.#sequences, `select ${this.#schema}.origin_write();`])
      return true
    }
    // The package's migrations take long, so its schema stays if it has one of its own.
    const kept = this.#schema === 'public' ? undefined : this.#schema
    const schemas = await this.#run<{ name: string }>(`select oid::regnamespace::text as name from pg_namespace
      where nspname !~ '^(pg_|information_schema$)'`)
    // sql-built: PostgreSQL has quoted the names.
    const drops = schemas.flatMap(({ name }) => (name === kept ? [] : `drop schema ${name} cascade;`))
    await this.#run(`deallocate all; ${drops.join('')} create schema public`)
    this.statements.forget()
    await this.#refill([...this.#rows].flatMap(([name, insert]) => (name.startsWith(`${kept}.`) ? insert : [])))
    return false
  }

  /** Runs messages of the protocol. PGlite does not parse the answer, so it reports no notification. */
  async send(messages: Buffer): Promise<Buffer> {
    const parts: Buffer[] = []
    const options = { syncToFs: false, onRawData: (part: Uint8Array) => void parts.push(Buffer.from(part)) }
    await withTimers(false, () => this.#db.execProtocolRawStream(messages, options))
    return Buffer.concat(parts)
  }

  take(): void {
    this.isTaken = true
    this.#version = undefined
  }

  async rollBack(): Promise<void> {
    if (this.isTaken) await this.#run('rollback')
    this.isTaken = false
  }

  /** Changes with each transaction that has written. */
  async version(): Promise<string> {
    return (this.#version ??= (await this.send(VERSION)).toString('latin1'))
  }

  dueJobs(): Promise<DueJob[]> {
    // The looks of `op.waitUntil` come late, as after a pause. A day of them would otherwise take hundreds of jumps.
    const late = `case when waits_until = due_at and waits_for like '%#looks' then (due_at - created_at) * 3 else '0' end`
    const control = `${this.#schema}.control`
    // A drain waits only for the turns of a fast rate, so a job under a slow one counts as due at its turn.
    const ofKind = `(select next_at from ${control} where part = 'kind' and name = job.kind and turn_ms > 2000)`
    const ofScope = `(select max(turn_at) + interval '1 millisecond'
        * coalesce(max(turn_ms), (select scope_turn_ms from ${control} where part = 'kind' and name = job.kind))
      from ${control} where part in ('tenant', 'turn') and name = job.kind || ' ' || ${this.#schema}.job_line(job.scope, true)
        and job.fence = 0 and job.kind_version > 0)`
    return this.#run(`select ceil(extract(epoch from greatest(due_at + ${late}, ${ofKind}, ${ofScope})) * 1000)::float8 as "dueAtMs",
      lease_until is not null as "isLeased", waits_until is not distinct from due_at as waits, failures,
      coalesce(waits_until = due_at and waits_for like '%#signal', false) as "waitsForSignal"
      from ${this.#schema}.operation job where due_at is not null`)
  }

  /** Whether the operation compensates, or has passed a final step. A refusal then parks it. */
  async cannotReject(operationId: string): Promise<boolean> {
    const rows = await this.#run<{ id: string }>(
      // sql-built: constants.
      `select operation_id as id from ${this.#schema}.step where position = ${REJECTION_POSITION} or name = '${PASSED_MARK}'`,
    )
    return rows.some(({ id }) => id === operationId)
  }

  /** When a listener can next take a message. The lanes of a crashed relay, and its claims, must end first. */
  async messagesDueAtMs(): Promise<number> {
    const [first] = await this.#run<{ atMs: number | null }>(`select ceil(extract(epoch from least(
        (select min(due_at) from ${this.#schema}.inbox_waiting where due_at > 'epoch'),
        (select greatest(now(), (select max(lease_until) from ${this.#schema}.outbox_lane where owner is not null))
          from ${this.#schema}.outbox limit 1))) * 1000)::float8 as "atMs"`)
    return first?.atMs ?? Number.POSITIVE_INFINITY
  }

  /** The messages that a relay has put aside, because no listener takes their topic. */
  parkedMessages(): Promise<{ readonly topic: string; readonly reason: string }[]> {
    return this.#run(
      `select topic, coalesce(last_error, reason) as reason from ${this.#schema}.outbox_parked order by seq`,
    )
  }

  async hasMessages(): Promise<boolean> {
    return (await this.#run(`select from ${this.#schema}.outbox limit 1`)).length > 0
  }

  async hasSchedules(): Promise<boolean> {
    return (await this.#run(`select from ${this.#schema}.schedule limit 1`)).length > 0
  }

  async #refill(inserts: readonly string[]): Promise<void> {
    this.#version = undefined
    const ties = `select from ${this.#schema}.operation where kind is not null group by created_at having count(*) > 1`
    this.#hasTies ||= (await this.#run(ties)).length > 0
    const names = (await this.#run<{ name: string }>(FILLED_TABLES)).map(({ name }) => name)
    // sql-built: the statements are made here and in `save`.
    const asReplica = (text: string) => this.#run(`set local session_replication_role = replica; ${text}`)
    // sql-built: PostgreSQL has quoted the names.
    await asReplica(names.map((name) => `delete from only ${name};`).join(''))
    // Without a vacuum the rows of each run would lie in another order, which a query without `order by` shows. It also discards
    // plans, so the package's tables, whose statements seldom need such an order, get it rarely.
    const skipsOurs = ++this.#refills % VACUUM_EVERY !== 0 && !this.#hasTies && this.#schema !== 'public'
    const vacuumed = names.filter((name) => !(skipsOurs && name.startsWith(`${this.#schema}.`)))
    if (vacuumed.length > 0) await this.#run(`vacuum ${vacuumed.join()}`)
    await asReplica(inserts.join(''))
  }

  async #joined(text: string): Promise<string> {
    return (await this.#run<{ value: string | null }>(text)).map(({ value }) => value).join('')
  }

  async #run<Row>(text: string): Promise<Row[]> {
    const results = await withTimers(false, () => this.#db.exec(text))
    return (results.at(-1)?.rows ?? []) as Row[]
  }
}
