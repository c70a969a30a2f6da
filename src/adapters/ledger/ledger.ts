/**
 * Ledger: movements that are only ever added.
 *
 * A balance is the sum of movements and is not stored, so two writers cannot overwrite each other. A repeated post
 * finds its entry by id. A reversal is a new entry, so the balance at any past instant stays readable. The database
 * enforces these rules (./ledger.functions.sql), also for other programs.
 *
 * @module
 */

import { admitLateCall, joinedOf, type WorkInTransaction } from '../../domain/transaction/current-work.ts'
import { inOwnWords } from '../../shared/error-name.ts'
import { OnceError } from '../../shared/errors.ts'
import { quoted, SCHEMA_DEFAULT, schemaName } from '../../shared/identifier.ts'
import { integerOption, refuseUnknownOptions, signalOption } from '../../shared/options.ts'
import { backoffMs, pause } from '../../shared/waiting.ts'
import { classify, sqlState } from '../stores/postgres/connection/classify.ts'
import type { PgResult, PgStatement } from '../stores/postgres/connection/driver-types.ts'
import { toOnceError } from '../stores/postgres/connection/errors.ts'
import { inReadCommitted, isSerializationFailure } from '../stores/postgres/connection/serialization-failure-retry.ts'
import { owned } from '../stores/postgres/connection/type-parsers.ts'
import { requireTransaction } from '../stores/postgres/transaction/transaction-check.ts'
import { connectionOf, holdsNothing, isKeptOut, joinsByItself, keptOutError, workOn } from './enclosing-transaction.ts'
import {
  checkedCurrency,
  checkedMovements,
  checkedName,
  checkedNote,
  entryFingerprint,
  reversalFingerprint,
} from './entry-checks-and-fingerprint.ts'
import { instantText } from './instant.ts'
import { type Statements, statements } from './ledger.sql.ts'
import type {
  AsOf,
  Ledger,
  LedgerConnection,
  LedgerEntry,
  LedgerInTransaction,
  LedgerOptions,
  Posted,
  Reversed,
} from './public-types.ts'

/** The statements of one schema, with its quoted name for errors. */
type LedgerStatements = Statements & { readonly schema: string }

/** Tries of a post of our own when the server rolled it back in favour of another transaction. */
const TRIES_MAX = 5
const BETWEEN = { minMs: 5, maxMs: 100 }
const STALE_BALANCE =
  'ledger.hold cannot protect a balance in a REPEATABLE READ transaction. ' +
  "Set isolation: 'read committed' for this transaction, or change default_transaction_isolation"

/**
 * Creates a ledger. `once.migrate()` creates its tables.
 *
 * @param pool - Your `pg.Pool`.
 * @example
 * const ledger = createLedger(pool)
 * await ledger.post({
 *   id: 'order-7/charge',
 *   movements: [
 *     { account: 'customer:7', amount: -4_200n, currency: 'EUR' },
 *     { account: 'revenue', amount: 4_200n, currency: 'EUR' },
 *   ],
 * })
 */
export function createLedger(pool: LedgerConnection, options: LedgerOptions = {}): Ledger {
  refuseUnknownOptions('createLedger', options, ['schema', 'settleMs'])
  if (typeof pool?.query !== 'function') throw new TypeError('createLedger takes a pool: an object with query()')
  const schema = quoted(schemaName('schema', options.schema ?? SCHEMA_DEFAULT))
  const sql = { schema, ...statements(schema) }
  const settleMs = integerOption('settleMs', options.settleMs, { min: 0, max: 600_000, default: 10_000 })
  const own = ledgerOn(pool, sql, () => Promise.resolve())
  const query = (statement: PgStatement) => inReadCommitted((one) => pool.query(owned(one)), statement)
  const afterConflict = ledgerOn({ query }, sql, () => Promise.resolve())

  /** Works that have posted through this ledger. */
  const posting = new WeakSet<object>()
  /** Such a work would wait for itself on another connection. For the others, their snapshot may be too old. */
  const forPast = (): LedgerConnection => {
    const work = workOn(pool)
    return work !== undefined && posting.has(work) ? connectionOf(work) : pool
  }
  const settled = async ({ asOf, signal }: AsOf): Promise<string | undefined> => {
    if (asOf === undefined) return undefined
    const at = instantText('asOf', asOf)
    await settle(forPast(), sql, at, settleMs, signal)
    return at
  }

  /** Works that have sent an entry. Another connection would miss it, or wait for its locks. */
  const tied = new WeakSet<object>()
  const staysOut = async (work: WorkInTransaction) => !tied.has(work) && (await isKeptOut(work, schema))
  const write = <T extends Reversed>(run: (ledger: LedgerInTransaction) => Promise<T>): Promise<T> => {
    const work = workOn(pool)
    const name = 'ledger.post'
    if (work === undefined) {
      const admitted = () => admitLateCall(workOn(pool, false), name)
      return again(run, ledgerOn(pool, sql, admitted), afterConflict)
    }
    posting.add(work)
    const change = { name, isMade: ({ kind }: T) => kind === 'posted' }
    const admit = async (turn: Promise<unknown>) => {
      await turn
      if (await staysOut(work)) {
        posting.delete(work)
        throw keptOutError()
      }
      for (const works of [posting, tied]) works.add(work)
    }
    const joined = { query: (statement: PgStatement) => connectionOf(work).query(statement) }
    return joinedOf(work).run((turn) => run(ledgerOn(joined, sql, () => admit(turn))), change)
  }
  const read = <T>(run: (ledger: LedgerInTransaction) => Promise<T>): Promise<T> => {
    const work = workOn(pool)
    if (work === undefined) return run(own)
    return joinedOf(work).run(async (turn) => {
      await turn
      return await run((await staysOut(work)) ? own : ledgerOn(connectionOf(work), sql, () => turn))
    })
  }

  return {
    post: (entry) => write((ledger) => ledger.post(entry)),
    reverse: (id, reversal) => write((ledger) => ledger.reverse(id, reversal)),
    entry: (id) => read((ledger) => ledger.entry(id)),
    async hold(...accounts) {
      if (joinsByItself(pool)) return await own.hold(...accounts)
      const work = workOn(pool)
      if (work === undefined) throw holdsNothing()
      await joinedOf(work).run(async (turn) => {
        await turn
        if (await staysOut(work)) throw keptOutError()
        await ledgerOn(connectionOf(work), sql, () => turn).hold(...accounts)
      })
    },
    async balance(account, currency, asked = {}) {
      refuseUnknownOptions('balance', asked, ['asOf', 'signal'])
      signalOption('signal', asked.signal)
      const at = await settled(asked)
      if (at === undefined) return await read((ledger) => ledger.balance(account, currency))
      const values = { account: checkedName('account', account), currency: checkedCurrency('currency', currency), at }
      return amountOf(await ask(forPast(), sql.schema, 'reading a balance', sql.balanceAsOf(values)))
    },
    async balances(account, asked = {}) {
      refuseUnknownOptions('balances', asked, ['asOf', 'signal'])
      signalOption('signal', asked.signal)
      const at = await settled(asked)
      if (at === undefined) return await read((ledger) => ledger.balances(account))
      const values = { account: checkedName('account', account), at }
      return amountsOf(await ask(forPast(), sql.schema, 'reading balances', sql.balancesAsOf(values)))
    },
    in: (tx) => {
      if (typeof tx?.query !== 'function') throw new TypeError('ledger.in takes the client of a transaction')
      // Checked once: a post outside a transaction would not roll back with the caller's other writes.
      let open: Promise<void> | undefined
      return ledgerOn(tx, sql, () => (open ??= requireTransaction(tx, { schema, pool: tx })))
    },
  }
}

/** The ledger on one connection. `ready` is awaited before anything is written. */
function ledgerOn(tx: LedgerConnection, sql: LedgerStatements, ready: () => Promise<unknown>): LedgerInTransaction {
  return {
    async post(entry) {
      const movements = checkedMovements(entry)
      const id = checkedName('id', entry.id)
      const note = checkedNote(entry.note)
      const values = {
        id,
        fingerprint: entryFingerprint(movements, note),
        note,
        accounts: movements.map(({ account }) => account),
        currencies: movements.map(({ currency }) => currency),
        amounts: movements.map(({ amount }) => String(amount)),
      }
      await ready()
      const { rows } = await ask(tx, sql.schema, 'posting an entry', sql.post(values))
      return posted(id, rows[0])
    },
    async reverse(reversed, reversal) {
      refuseUnknownOptions('reverse', reversal, ['id', 'note'])
      const id = checkedName('id', reversal.id)
      const original = checkedName('the id of the entry to reverse', reversed)
      const note = checkedNote(reversal.note)
      const values = { id, fingerprint: reversalFingerprint(original, note), note, original }
      await ready()
      const { rows } = await ask(tx, sql.schema, 'reversing an entry', sql.reverse(values))
      const kind = rows[0]?.['r_kind']
      if (kind === 'missing') return { kind }
      if (kind === 'reversed') return { kind, by: String(rows[0]?.['r_by']), recordedAt: String(rows[0]?.['r_at']) }
      return posted(id, rows[0])
    },
    async balance(account, currency) {
      const values = { account: checkedName('account', account), currency: checkedCurrency('currency', currency) }
      return amountOf(await ask(tx, sql.schema, 'reading a balance', sql.balance(values)))
    },
    async balances(account) {
      const values = { account: checkedName('account', account) }
      return amountsOf(await ask(tx, sql.schema, 'reading balances', sql.balances(values)))
    },
    async entry(id) {
      const { rows } = await ask(tx, sql.schema, 'reading an entry', sql.entry({ id: checkedName('id', id) }))
      return rows[0] === undefined ? undefined : entryOf(rows[0])
    },
    async hold(...accounts) {
      const names = accounts.map((account) => checkedName('account', account))
      await ready()
      const { rows } = await ask(tx, sql.schema, 'locking accounts', sql.hold({ accounts: names }))
      // The snapshot is older than the lock, and only SERIALIZABLE notices a balance that has changed since.
      if (rows[0]?.['isolation'] === 'repeatable read') throw inOwnWords(new TypeError(STALE_BALANCE))
    },
  }
}

/** Waits until no open transaction can bring an entry up to `at` any more. */
async function settle(
  pool: LedgerConnection,
  sql: LedgerStatements,
  at: string,
  settleMs: number,
  signal: AbortSignal | undefined,
): Promise<void> {
  const until = performance.now() + settleMs
  for (let turn = 1; ; turn += 1) {
    signal?.throwIfAborted()
    const { rows } = await ask(pool, sql.schema, 'waiting for open entries', sql.open({ at }))
    const open = Number(rows[0]?.['open'])
    if (open === 0) return
    if (performance.now() >= until) {
      const message = `${open} transactions that may still post an entry up to ${at} were open for ${settleMs} ms (settleMs)`
      throw new OnceError('TOO_BUSY', message, {
        hint: 'Ask again later, ask for an earlier instant, or raise `settleMs`.',
      })
    }
    await pause(backoffMs(turn, BETWEEN), signal)
  }
}

/** Repeats a statement of our own that lost against another transaction; a post is safe to repeat. */
async function again<T>(
  run: (ledger: LedgerInTransaction) => Promise<T>,
  own: LedgerInTransaction,
  afterConflict: LedgerInTransaction,
): Promise<T> {
  let ledger = own
  for (let tries = 1; ; tries += 1) {
    try {
      return await run(ledger)
    } catch (error) {
      if (tries >= TRIES_MAX || classify(error) !== 'retry') throw error
      if (isSerializationFailure(error)) ledger = afterConflict
      await pause(backoffMs(tries, BETWEEN))
    }
  }
}

async function ask(
  connection: LedgerConnection,
  schema: string,
  doing: string,
  statement: PgStatement,
): Promise<PgResult> {
  try {
    return await connection.query(owned(statement))
  } catch (error) {
    const state = sqlState(error)
    if (state === '25P02') {
      const hint = 'Roll it back and begin again; the cause is the statement that failed first.'
      throw new OnceError('NOT_A_TRANSACTION', 'An earlier statement of this transaction failed', {
        cause: error,
        hint,
      })
    }
    if (state === 'EO009') throw new RangeError('asOf must be in the past of the database clock', { cause: error })
    if (state === '55P03') {
      const message = `Another transaction held the lock for too long (lock_timeout) while ${doing}`
      throw new OnceError('TOO_BUSY', message, { cause: error, hint: 'Try again; an entry is stored only once.' })
    }
    throw toOnceError(error, doing, { schema, pool: connection })
  }
}

function posted(id: string, row: Record<string, unknown> | undefined): Posted {
  const kind = row?.['r_kind']
  if (kind === 'posted' || kind === 'existing') return { kind, id, recordedAt: String(row?.['r_at']) }
  const hint = 'To repeat an entry, post the same movements and note; for another entry, use a new id.'
  throw new OnceError('IDEMPOTENCY_KEY_REUSED', 'The ledger already has another entry with this id', { hint })
}

function amountOf({ rows }: PgResult): bigint {
  return BigInt(String(rows[0]?.['amount']))
}

function amountsOf({ rows }: PgResult): ReadonlyMap<string, bigint> {
  return new Map(rows.map((row) => [String(row['currency']), BigInt(String(row['amount']))]))
}

function entryOf(row: Record<string, unknown>): LedgerEntry {
  const text = (name: string) => (typeof row[name] === 'string' ? row[name] : undefined)
  const movements = JSON.parse(String(row['movements'])) as [account: string, amount: string, currency: string][]
  return {
    id: String(row['id']),
    recordedAt: String(row['recorded_at']),
    note: text('note'),
    reverses: text('reverses'),
    reversedBy: text('reversed_by'),
    movements: movements.map(([account, amount, currency]) => ({ account, amount: BigInt(amount), currency })),
  }
}
