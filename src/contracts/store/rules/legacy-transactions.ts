/**
 * COMPATIBILITY ONLY. Translates between a guarded transaction and the contracts of release 0.1.0 (../transaction/legacy.ts).
 *
 * @module
 */

import { handled } from '../../../shared/unawaited.ts'
import type { OutboxRow } from '../outbox/outbox-store.ts'
import type {
  AnyVerdict,
  CommitEnd,
  GuardedTransaction,
  InboxTransaction,
  OperationVerdict,
  StepVerdict,
} from '../transaction/guarded-transaction.ts'
import type { LegacyInbox, LegacyOperation, LegacyStep, Unchanged } from '../transaction/legacy.ts'
import { endByVerdict } from './transaction-early-end.ts'

/** Old word: end. Note the two meanings of `fenced`. */
const COMMON = { retry: 'conflict', unresolved: 'unresolved' } as const

const OPERATION = { ...COMMON, stored: 'committed', lost: 'exists', fenced: 'endedByWork' } as const

const INBOX = { ...COMMON, committed: 'committed', fenced: 'fenced', ended: 'endedByWork' } as const

const STEP = { ...COMMON, stored: 'committed', exists: 'exists', fenced: 'fenced', ended: 'endedByWork' } as const

export function fromLegacyOperation<Tx, R>(old: LegacyOperation<Tx, R>): GuardedTransaction<Tx, OperationVerdict, R> {
  return fromLegacy(
    old,
    OPERATION,
    () => old.verdict(),
    () => old.decide(),
    (record, rows) => old.finish(record, rows),
  )
}

export function fromLegacyInbox<Tx>(old: LegacyInbox<Tx>): InboxTransaction<Tx> {
  const transaction = fromLegacy(
    old,
    INBOX,
    () => old.verdicts(),
    () => old.begin(),
    (_, rows) => old.finish(rows),
  )
  return Object.assign(transaction, { ifNewer: old.ifNewer.bind(old), keepResults: old.keepResults?.bind(old) })
}

export function fromLegacyStep<Tx, R>(old: LegacyStep<Tx, R>): GuardedTransaction<Tx, StepVerdict, R> {
  const asked = () => old.held()?.then((held): StepVerdict => (held ? 'held' : 'fenced'))
  // The old step could only be asked by a statement, which fails if the lease is lost.
  const ask = () =>
    old
      .now()
      .then(asked, asked)
      .then((verdict) => verdict ?? 'fenced')
  return fromLegacy(old, STEP, asked, ask, (step, rows) => old.finish(step, rows))
}

type Words = Readonly<Record<string, CommitEnd>>

function fromLegacy<Tx, V extends AnyVerdict, R>(
  old: Unchanged<Tx> & { readonly conflict?: unknown; untouched?(): Promise<boolean> },
  words: Words,
  asked: () => Promise<V> | undefined,
  ask: () => Promise<V>,
  finish: (record: R, outbox: readonly OutboxRow[]) => Promise<unknown>,
): GuardedTransaction<Tx, V, R> {
  let refusal: Promise<V> | undefined
  return withUnchanged(old, {
    get isAsked() {
      return (refusal ?? asked())?.catch(() => {}) !== undefined
    },
    ask: () => refusal ?? asked() ?? ask(),
    async commit(record: R, outbox: readonly OutboxRow[]) {
      // The old `finish` returned a verdict in place of `refused`, might throw after a refused statement, and did not
      // always release the connection.
      const verdict = await asked()
      const forced = verdict === undefined ? undefined : endByVerdict(verdict)
      const word = forced === undefined ? await finish(record, outbox) : verdict
      const end = forced ?? (typeof word === 'string' ? words[word] : undefined) ?? 'refused'
      if (end === 'refused') refusal = Promise.resolve(word as V)
      if (end !== 'committed' || (words === OPERATION && record === undefined)) await old.rollback()
      return end
    },
    untouched: async () => (await old.untouched?.()) ?? true,
  })
}

export function asLegacyOperation<Tx, R>(
  transaction: GuardedTransaction<Tx, OperationVerdict, R>,
): LegacyOperation<Tx, R> {
  return withUnchanged(transaction, {
    verdict: () => (transaction.isAsked ? handled(transaction.ask()) : undefined),
    decide: () => transaction.ask(),
    finish: (record: R, rows: readonly OutboxRow[]) => finishIn(OPERATION, transaction, record, rows),
    untouched: () => transaction.untouched(),
  })
}

export function asLegacyInbox<Tx>(transaction: InboxTransaction<Tx>): LegacyInbox<Tx> {
  return withUnchanged(transaction, {
    verdicts: () => (transaction.isAsked ? transaction.ask() : undefined),
    begin: () => transaction.ask(),
    finish: (rows: readonly OutboxRow[]) => finishIn(INBOX, transaction, undefined, rows),
    ifNewer: transaction.ifNewer.bind(transaction),
    keepResults: transaction.keepResults?.bind(transaction),
  })
}

export function asLegacyStep<Tx, R>(transaction: GuardedTransaction<Tx, StepVerdict, R>): LegacyStep<Tx, R> {
  return withUnchanged(transaction, {
    held: () => (transaction.isAsked ? transaction.ask().then((verdict) => verdict === 'held') : undefined),
    finish: (step: R, rows: readonly OutboxRow[]) => finishIn(STEP, transaction, step, rows),
  })
}

/** Commits, and returns the old word for the end, or the verdict of a refusal. */
async function finishIn<W extends Words, V, R>(
  words: W,
  transaction: GuardedTransaction<unknown, V, R>,
  record: R,
  rows: readonly OutboxRow[],
) {
  const end = await transaction.commit(record, rows)
  const word = Object.keys(words).find((old) => words[old] === end) ?? (await transaction.ask())
  return word as keyof W | Exclude<V, 'claimed' | 'held'>
}

/** Adds the members that both contracts share. */
function withUnchanged<Tx, T extends object>(
  from: Unchanged<Tx> & { readonly conflict?: unknown },
  members: T,
): NoInfer<T> & Unchanged<Tx> & { readonly conflict: unknown } {
  const shared = {
    tx: from.tx,
    conflict: undefined as unknown,
    now: () => from.now(),
    rollback: () => from.rollback(),
    abort: (reason: Error) => from.abort(reason),
  }
  return Object.defineProperty(Object.assign(members, shared), 'conflict', { get: () => from.conflict })
}
