/**
 * Opens the transaction of messages. The gate writes their marks, and a claimed message deletes its waiting row before
 * COMMIT.
 *
 * @module
 */

import { hash } from 'node:crypto'
import type {
  InboxMark,
  InboxOpenOptions,
  InboxRun,
  InboxVerdict,
} from '../../../../contracts/store/inbox/inbox-store.ts'
import type { InboxTransaction } from '../../../../contracts/store/transaction/guarded-transaction.ts'
import { storedAttempts } from '../../kit/claimed-attempts.ts'
import { SchemaLocks } from '../connection/advisory-locks.ts'
import { sqlState } from '../connection/classify.ts'
import type { Connections } from '../connection/connection-limiter.ts'
import type { PgClient, PgResult, PgStatement } from '../connection/driver-types.ts'
import type { PostgresSettings } from '../connection/store-settings.ts'
import { PgArray } from '../connection/wire/array.ts'
import { failureOf } from '../transaction/failure.ts'
import { type HookSession, type PostgresHooks, PostgresTransaction } from '../transaction/transaction.ts'
import { type Statements, statements } from './marks.sql.ts'
import { claimColumns, digestsColumn } from './rows.ts'

/** Letters of the statement `verdicts`. */
const LETTERS: Readonly<Record<string, InboxVerdict>> = {
  n: 'new',
  d: 'duplicate',
  m: 'mismatch',
  e: 'expired',
  b: 'behind',
  // The mark existed at the insert and has been purged since. A later attempt decides.
  g: 'busy',
}

const ONE_NEW: readonly InboxVerdict[] = ['new']

const DOING = { ask: 'looking for earlier deliveries', commit: 'committing a message' }

type Verdicts = readonly InboxVerdict[]

type Lookup = (marks: readonly InboxMark[]) => Promise<Verdicts>

type Ask = (statement: PgStatement, doing: string) => Promise<PgResult>

/** How long the gate waits for a message that another transaction is working on. */
const LOCK_TIMEOUT_MS = '2000'

export class InboxOpener<C extends PgClient> {
  /** As read at the start of a consumer. A wrong value only costs conflicts or time. */
  defaultIsolation = 'read committed'
  /** Whether a transaction has locked its waiting rows, so that renewals must not wait for locks. */
  holdsClaims = false
  readonly #ask: Ask
  readonly #connections: Connections<C>
  readonly #settings: PostgresSettings
  readonly #lookup: Lookup
  readonly #locks: SchemaLocks
  readonly #sql: Statements

  constructor(connections: Connections<C>, settings: PostgresSettings, lookup: Lookup, ask: Ask) {
    this.#ask = ask
    this.#connections = connections
    this.#settings = settings
    this.#lookup = lookup
    this.#locks = new SchemaLocks(settings.schema)
    this.#sql = statements(settings.schema)
  }

  async openGuarded(runs: readonly InboxRun[], options: InboxOpenOptions): Promise<InboxTransaction<C>> {
    const [only] = runs
    if (only === undefined) throw new TypeError('an inbox transaction needs at least one run')
    if (!options.marksFirst && runs.some((run) => run.stopKey !== undefined || run.override === true)) {
      throw new TypeError('only messages without conditions may start before their verdicts')
    }
    if (runs.length > 1 && runs.some((run) => run.claim !== undefined && run.claim.uncounted !== true)) {
      throw new TypeError('a message with a counted claim runs in a transaction of its own')
    }
    // Without `marksFirst`, a mark that occurs twice fails the gate like an existing one.
    const distinct = options.marksFirst ? distinctRuns(runs) : runs
    const level = options.isolation ?? this.defaultIsolation
    const isSerializable = level === 'serializable'
    const asked = isSerializable ? await this.#withoutFreeKeys(only, distinct) : distinct
    const gate = this.#gateOf(asked[0] ?? only, asked, options)
    const check = isSerializable || level === 'repeatable read' ? this.#holdOf(runs) : undefined
    const ids = check && runs.flatMap(({ claim }) => (claim?.sharesBody === true ? claim.id : []))
    if (ids !== undefined && ids.length > 0) await this.#ask(this.#sql.ownBodies({ ids }), 'copying shared bodies')
    const work = { runs, distinct, isSerializable, lookup: () => this.#lookup([only.mark]) }
    const hooks = new InboxHooks(work, this.#sql, this.#settings)
    const question = { gate, check, isolation: options.isolation }
    const client = await this.#connections.acquireForWork('', 'background')
    this.#connections.checkoutOf(client).holder = only.mark
    const transaction = new PostgresTransaction(client, this.#connections, this.#settings, question, hooks)
    return Object.assign(transaction, {
      ifNewer: hooks.ifNewer.bind(hooks, transaction),
      keepResults: hooks.keepResults.bind(hooks),
    })
  }

  /**
   * Under SERIALIZABLE the gate's search for earlier rows would conflict with the rows of other keys. So it is made before the
   * transaction, and the gate repeats it only if a message is behind.
   */
  async #withoutFreeKeys(first: InboxRun, runs: readonly InboxRun[]): Promise<readonly InboxRun[]> {
    if (runs.every((run) => run.stopKey === undefined)) return runs
    const question = this.#sql.anyBehind({
      consumer: first.mark.consumer,
      ids: runs.map((run) => run.mark.id),
      stopKeys: runs.map((run) => run.stopKey ?? null),
      mayWait: first.claim !== undefined,
    })
    const { rows } = await this.#ask(question, DOING.ask)
    return rows[0]?.['behind'] === false ? runs.map((run) => ({ ...run, stopKey: undefined })) : runs
  }

  #holdOf(runs: readonly InboxRun[]): PgStatement | undefined {
    const ids = runs.flatMap(({ claim }) => claim?.id ?? [])
    if (ids.length === 0) return undefined
    this.holdsClaims = true
    return this.#sql.hold({ ids })
  }

  #gateOf(first: InboxRun, runs: readonly InboxRun[], options: InboxOpenOptions): PgStatement {
    if (options.unmarked !== true) {
      return runs.length === 1 ? this.#gateOfOne(first, options) : this.#gateOfBatch(runs, options)
    }
    return this.#sql.openUnmarked({
      consumer: first.mark.consumer,
      ids: runs.map((run) => run.mark.id),
      stopKeys: runs.map((run) => run.stopKey ?? null),
      idleTimeoutMs: String(options.idleTimeoutMs),
    })
  }

  #gateOfOne({ mark, stopKey, override }: InboxRun, options: InboxOpenOptions): PgStatement {
    const [lockHigh, lockLow] = this.#locks.ofMark(mark.id)
    const values = {
      id: mark.id,
      consumer: mark.consumer,
      source: mark.source,
      messageId: mark.messageId,
      fingerprint: mark.fingerprint,
      memberDigests: mark.memberDigests ?? null,
      lockHigh,
      lockLow,
      stopKey: stopKey ?? null,
      retentionMs: options.retentionMs,
      idleTimeoutMs: String(options.idleTimeoutMs),
      lockTimeoutMs: LOCK_TIMEOUT_MS,
    }
    if (mayAbort(options)) return this.#sql.mark(values)
    return override === true ? this.#sql.markOverride(values) : this.#sql.markFirst(values)
  }

  #gateOfBatch(runs: readonly InboxRun[], options: InboxOpenOptions): PgStatement {
    const column = (name: Exclude<keyof InboxMark, 'memberDigests' | 'partition'>) => runs.map((run) => run.mark[name])
    const values = {
      ids: new PgArray('uuid', column('id')),
      consumer: runs[0]?.mark.consumer ?? '',
      sources: new PgArray('text', column('source')),
      messageIds: new PgArray('text', column('messageId')),
      fingerprints: new PgArray('bytea', column('fingerprint')),
      memberDigests: digestsColumn(runs),
      retentionMs: options.retentionMs,
      idleTimeoutMs: String(options.idleTimeoutMs),
      lockTimeoutMs: LOCK_TIMEOUT_MS,
    }
    const stopKeys = runs.map((run) => run.stopKey ?? null)
    if (mayAbort(options))
      return this.#sql.markMany({ ...values, stopKeys: stopKeys.some((key) => key !== null) ? stopKeys : null })
    return this.#sql.markManyFirst({ ...values, stopKeys, claimed: runs[0]?.claim !== undefined })
  }
}

/** The messages of one transaction. */
interface InboxWork {
  readonly runs: readonly InboxRun[]
  /** The first run of each mark. */
  readonly distinct: readonly InboxRun[]
  readonly isSerializable: boolean
  /** The verdict on a single run, read on another connection. */
  readonly lookup: () => Promise<readonly InboxVerdict[]>
}

class InboxHooks implements PostgresHooks<Verdicts, undefined> {
  readonly doing: PostgresHooks<Verdicts, undefined>['doing'] = DOING
  readonly asksBeforeCommit = true
  readonly #work: InboxWork
  readonly #sql: Statements
  readonly #settings: PostgresSettings
  #results: ReadonlyMap<string, string> | undefined
  /** Undefined if the gate has found all messages new. */
  #verdicts: Verdicts | undefined

  constructor(work: InboxWork, sql: Statements, settings: PostgresSettings) {
    this.#work = work
    this.#sql = sql
    this.#settings = settings
  }

  verdictOfRow({ rows: [answer] }: PgResult, session: HookSession): Verdicts | Promise<Verdicts> {
    const { runs, distinct } = this.#work
    if (answer?.['letters'] !== undefined) return this.#ofLetters(answer['letters'])
    // Absent if an existing mark makes the statement fail.
    const taken = answer?.['marks']
    if (taken !== undefined && Number(taken) !== distinct.length) return this.#askEach(session)
    return runs.length === 1 ? ONE_NEW : this.#spread(distinct.map(() => 'new'))
  }

  verdictOfError(error: unknown, session: HookSession): Verdicts | Promise<Verdicts> | undefined {
    const { runs } = this.#work
    const state = sqlState(error)
    // For a batch, the consumer finds the known message by asking again with the marks first.
    if (state === '23505' && runs.length === 1) return this.#lookUp(session)
    // Another transaction works on the message, or the database ended a race. A later attempt decides.
    const isBusy =
      state === '23505' || state === '23502' || state === '55P03' || failureOf(error, this.#settings) === 'retry'
    return isBusy ? runs.map(() => 'busy') : undefined
  }

  record(_record: undefined, transactionId: string | undefined): PgStatement[] {
    const last = this.#seal(transactionId ?? null)
    if (this.#results === undefined) return last
    const columns = { ids: [...this.#results.keys()], results: [...this.#results.values()] }
    return [...last, this.#sql.keepResults({ ...columns, transactionId: transactionId ?? null })]
  }

  keepResults(results: ReadonlyMap<string, string>): void {
    if (results.size > 0) this.#results = results
  }

  endOfError(error: unknown): 'fenced' | undefined {
    return sqlState(error) === 'EO004' && (error as Error).message === 'fenced' ? 'fenced' : undefined
  }

  async ifNewer(session: HookSession, consumer: string, entity: string, version: bigint): Promise<boolean> {
    const id = versionId(consumer, entity)
    const { rowCount } = await session.query(this.#sql.ifNewer({ id, consumer, entity, version: version.toString() }))
    return rowCount === 1
  }

  #seal(transactionId: string | null): PgStatement[] {
    const claims = this.#work.runs.flatMap(
      ({ claim }, index) => ((this.#verdicts?.[index] ?? 'new') === 'new' && claim) || [],
    )
    const [first] = claims
    if (first === undefined) return []
    const { isSerializable } = this.#work
    if (claims.length === 1 && !isSerializable) {
      return [this.#sql.sealClaim({ id: first.id, owner: first.owner, attempts: storedAttempts(first), transactionId })]
    }
    const { sealHeld, sealSharing, sealClaims } = this.#sql
    const seal = isSerializable ? sealHeld : claims.some((claim) => claim.sharesBody) ? sealSharing : sealClaims
    return [seal({ ...claimColumns(claims.sort((a, b) => (a.id < b.id ? -1 : 1))), transactionId })]
  }

  /** A statement of its own, so that its snapshot includes the rows that the insert met (B83). */
  async #askEach(session: HookSession): Promise<Verdicts> {
    const { distinct } = this.#work
    const statement = this.#sql.verdicts({
      ids: distinct.map((run) => run.mark.id),
      fingerprints: Buffer.concat(distinct.map((run) => run.mark.fingerprint)),
      stopKeys: distinct.map((run) => run.stopKey ?? null),
    })
    const { rows } = await session.query(statement)
    return this.#ofLetters(rows[0]?.['letters'])
  }

  #ofLetters(letters: unknown): Verdicts {
    this.#verdicts = this.#spread(Array.from(String(letters), (letter) => LETTERS[letter] ?? 'busy'))
    return this.#verdicts
  }

  async #lookUp(session: HookSession): Promise<Verdicts> {
    await session.rollback()
    const [verdict] = await this.#work.lookup()
    return [verdict === undefined || verdict === 'new' ? 'busy' : verdict]
  }

  /** Verdicts of the distinct runs spread over all: a repeated mark is judged against the first. */
  #spread(verdicts: readonly InboxVerdict[]): readonly InboxVerdict[] {
    const { runs, distinct } = this.#work
    if (distinct.length === runs.length) return verdicts
    const first = new Map(distinct.map((run, index) => [run.mark.id, { run, verdict: verdicts[index] ?? 'busy' }]))
    return runs.map((run) => {
      const known = first.get(run.mark.id)
      if (known === undefined) return 'busy'
      if (known.run === run || known.verdict === 'behind' || known.verdict === 'busy') return known.verdict
      if (!sameBytes(known.run.mark.fingerprint, run.mark.fingerprint)) return 'mismatch'
      return known.verdict === 'new' ? 'duplicate' : known.verdict
    })
  }
}

/** A gate that aborts the transaction is much cheaper than one that gives a verdict for each message. */
function mayAbort({ marksFirst, expectsNew }: InboxOpenOptions): boolean {
  return !marksFirst || expectsNew === true
}

/** The first run of each mark. */
function distinctRuns(runs: readonly InboxRun[]): readonly InboxRun[] {
  const byId = new Map<string, InboxRun>()
  for (const run of runs) if (!byId.has(run.mark.id)) byId.set(run.mark.id, run)
  return byId.size === runs.length ? runs : [...byId.values()]
}

/** First 16 bytes of SHA-256 over length-prefixed consumer and entity. */
function versionId(consumer: string, entity: string): string {
  const text = `${Buffer.byteLength(consumer)}:${consumer}${Buffer.byteLength(entity)}:${entity}`
  const hex = hash('sha256', text, 'hex')
  return `${hex.slice(0, 8)}-${hex.slice(8, 12)}-${hex.slice(12, 16)}-${hex.slice(16, 20)}-${hex.slice(20, 32)}`
}

export function sameBytes(a: unknown, b: Uint8Array): boolean {
  return a instanceof Uint8Array && Buffer.compare(a, b) === 0
}
