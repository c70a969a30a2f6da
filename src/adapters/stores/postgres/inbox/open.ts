/**
 * The guard of messages: the gate writes their marks, and a message that waited gives up its row before COMMIT.
 *
 * @module
 */

import { hash } from 'node:crypto'
import type { InboxRun, InboxVerdict } from '../../../../contracts/store/inbox.ts'
import { sqlState } from '../connection/classify.ts'
import type { PgResult, PgStatement } from '../connection/handle.ts'
import type { PostgresSettings } from '../connection/settings.ts'
import { failureOf } from '../transaction/failure.ts'
import type { GuardSession, PostgresGuard } from '../transaction/transaction.ts'
import type { Statements } from './marks.sql.ts'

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

/** The messages of one transaction. */
export interface InboxWork {
  readonly runs: readonly InboxRun[]
  /** The first run of each mark. */
  readonly distinct: readonly InboxRun[]
  /** The verdict on a single run, from outside. */
  readonly lookup: () => Promise<readonly InboxVerdict[]>
}

export class InboxGuard implements PostgresGuard<Verdicts, undefined> {
  readonly doing: PostgresGuard<Verdicts, undefined>['doing'] = DOING
  readonly asksBeforeCommit = true
  readonly #work: InboxWork
  readonly #sql: Statements
  readonly #settings: PostgresSettings

  constructor(work: InboxWork, sql: Statements, settings: PostgresSettings) {
    this.#work = work
    this.#sql = sql
    this.#settings = settings
  }

  verdictOfRow({ rows: [answer] }: PgResult, session: GuardSession): Verdicts | Promise<Verdicts> {
    const { runs, distinct } = this.#work
    // Absent if an existing mark makes the statement fail.
    const taken = answer?.['marks']
    if (taken !== undefined && Number(taken) !== distinct.length) return this.#askEach(session)
    return runs.length === 1 ? ONE_NEW : this.#spread(distinct.map(() => 'new'))
  }

  verdictOfError(error: unknown, session: GuardSession): Verdicts | Promise<Verdicts> | undefined {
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
    const claim = this.#work.runs[0]?.claim
    return claim === undefined ? [] : [this.#sql.sealClaim({ ...claim, transactionId: transactionId ?? null })]
  }

  endOfError(error: unknown): 'fenced' | undefined {
    return sqlState(error) === 'EO004' && (error as Error).message === 'fenced' ? 'fenced' : undefined
  }

  async ifNewer(session: GuardSession, consumer: string, entity: string, version: bigint): Promise<boolean> {
    const id = versionId(consumer, entity)
    const { rowCount } = await session.query(this.#sql.ifNewer({ id, consumer, entity, version: version.toString() }))
    return rowCount === 1
  }

  /** A statement of its own, so that its snapshot includes the rows that the insert met (B83). */
  async #askEach(session: GuardSession): Promise<Verdicts> {
    const { distinct } = this.#work
    const statement = this.#sql.verdicts({
      ids: distinct.map((run) => run.mark.id),
      fingerprints: Buffer.concat(distinct.map((run) => run.mark.fingerprint)),
      stopKeys: distinct.map((run) => run.stopKey ?? null),
    })
    const { rows } = await session.query(statement)
    const letters = String(rows[0]?.['letters']).split('')
    return this.#spread(letters.map((letter) => LETTERS[letter] ?? 'busy'))
  }

  async #lookUp(session: GuardSession): Promise<Verdicts> {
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

/** First 16 bytes of SHA-256 over length-prefixed consumer and entity. */
function versionId(consumer: string, entity: string): string {
  const text = `${Buffer.byteLength(consumer)}:${consumer}${Buffer.byteLength(entity)}:${entity}`
  const hex = hash('sha256', text, 'hex')
  return `${hex.slice(0, 8)}-${hex.slice(8, 12)}-${hex.slice(12, 16)}-${hex.slice(16, 20)}-${hex.slice(20, 32)}`
}

export function sameBytes(a: unknown, b: Uint8Array): boolean {
  return a instanceof Uint8Array && Buffer.compare(a, b) === 0
}
