/**
 * Transactions: follows the statements of one process, to find its writes that commit by themselves, and to break its statements and commits.
 *
 * @module
 */

import { frame } from '../../src/adapters/stores/pglite/frame.ts'
import type { PglitePool } from '../../src/adapters/stores/pglite/index.ts'
import type { Database } from './database.ts'
import { FailingStatements } from './failing-statements.ts'
import { here, NOWHERE, type Place } from './place.ts'
import { isOfPackage, OUR_LABEL } from './shared-statements.ts'

/** Of the application. */
export interface Statement {
  readonly text: string
  readonly values: unknown
  readonly place: Place
}

export interface TransactionHost {
  /** @param isAlone - Its batch has no statement of the package. */
  wrote(statement: Statement, isAlone: boolean): void
  /** The write has committed outside of the package's transactions. */
  committedAlone(statement: Statement): void
  isInStep(): boolean
  /** @returns the one of `faults` that happens here. */
  fault(faults: readonly string[], statement?: Statement): string | undefined
}

const CONFLICT = 'transaction conflict'
const LOST_COMMIT = 'lose commit'
const FAILED_STATEMENT = 'statement fails'

/** A statement that only controls its transaction or session has none of these words. */
const USES_ROWS = /\b(select|insert|update|delete|merge|call)\b/i
const CHANGED_ROWS = /(INSERT 0|UPDATE|DELETE|MERGE) [1-9]/
const QUOTED_CHARS_MAX = 100
const [IDLE, OPEN] = Buffer.from('IT')
/** PostgreSQL itself then fails the commit, so the driver and the package see what they would see in production. */
const FAIL_AT_COMMIT = /* @__PURE__ */ frame(
  'Q',
  `create function pg_temp.explore_conflict() returns trigger language plpgsql as 'begin raise serialization_failure; end';
  create temp table explore_conflict ();
  create constraint trigger conflict after insert on explore_conflict initially deferred
    for each row execute function pg_temp.explore_conflict();
  insert into explore_conflict default values`,
)

export function faultText(fault: string, statement: Statement | undefined): string {
  if (fault === CONFLICT) return 'a commit fails with a conflict'
  if (fault === LOST_COMMIT) return 'the answer to a commit is lost'
  return `${statement === undefined ? "a step's transaction" : `the statement ${quoted(statement)}`} fails with a time-out`
}

export function quoted({ text }: Statement): string {
  const line = text.trim().replaceAll(/\s+/g, ' ')
  return `"${line.length > QUOTED_CHARS_MAX ? `${line.slice(0, QUOTED_CHARS_MAX)}…` : line}"`
}

export class Transactions {
  /** The one that the application has given to its pool or a client last. */
  statement: Statement = { text: '', values: undefined, place: NOWHERE }
  readonly #database: Database
  readonly #host: TransactionHost
  readonly #failing = new FailingStatements()
  /** Of the open transaction. */
  #writes: Statement[] = []
  #isOurs = false
  #losesCommit = false
  #couldFail = false

  constructor(database: Database, host: TransactionHost) {
    this.#database = database
    this.#host = host
  }

  watch(pool: PglitePool): void {
    const watchQueries = (holder: object) => {
      const query = Reflect.get(holder, 'query') as (...given: unknown[]) => unknown
      Reflect.set(holder, 'query', (...given: unknown[]) => {
        this.#given(given)
        return Reflect.apply(query, holder, given)
      })
    }
    watchQueries(pool)
    pool.on('connect', watchQueries)
  }

  /** Runs messages of the protocol. */
  async send(messages: Buffer): Promise<Buffer> {
    const answer = await this.#failing.send(
      messages,
      (text) => this.#fails(text),
      (sent) => this.#database.send(sent),
    )
    const { statement } = this
    const [isOurs, tags] = [isOfPackage(messages), answer.toString('latin1')]
    this.#isOurs ||= isOurs
    // The first statement of a transaction travels with one of the package.
    if ((!isOurs || (statement.text !== '' && messages.includes(statement.text))) && CHANGED_ROWS.test(tags)) {
      this.#host.wrote(statement, !isOurs)
      if (this.#writes.push(statement) === 1 && this.#isOurs && answer.at(-1) === OPEN) await this.#break()
    }
    if (answer.at(-1) === IDLE) this.#ended(!tags.includes('ROLLBACK\0'))
    return answer
  }

  #given([first, second]: readonly unknown[]): void {
    const { text, values = second } = (
      typeof first === 'string' ? { text: first } : Object(first)
    ) as Partial<Statement>
    if (typeof text !== 'string' || text.includes(OUR_LABEL)) return
    // The pool gives its statement to a client later, without the caller's stack.
    const [place, before] = [here(), this.statement.text === text ? this.statement.place : NOWHERE]
    this.statement = { text, values, place: () => place() ?? before() }
  }

  /** A step that only calls the package, as for a ledger entry or a new job, fails at its commit instead. */
  #fails(text: string): boolean {
    const isOwn = USES_ROWS.test(text) && !text.includes(OUR_LABEL)
    if (!isOwn && (text !== 'commit' || this.#couldFail || !this.#host.isInStep())) return false
    this.#couldFail = true
    return this.#host.fault([FAILED_STATEMENT], isOwn ? { ...this.statement, text } : undefined) !== undefined
  }

  /** Once for each transaction of the package in which the application writes. */
  async #break(): Promise<void> {
    const fault = this.#host.fault([CONFLICT, LOST_COMMIT])
    this.#losesCommit = fault === LOST_COMMIT
    if (fault === CONFLICT) await this.#database.send(FAIL_AT_COMMIT)
  }

  #ended(hasCommitted: boolean): void {
    const isLost = this.#losesCommit
    if (hasCommitted && !this.#isOurs) for (const write of this.#writes) this.#host.committedAlone(write)
    this.#writes = []
    this.#isOurs = false
    this.#losesCommit = false
    this.#couldFail = false
    if (isLost) throw Object.assign(new Error('read ECONNRESET'), { code: 'ECONNRESET' })
  }
}
