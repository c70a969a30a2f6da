/**
 * Transaction control: finds the statements of a text that begin or end a transaction, or a savepoint.
 *
 * They must not reach a connection whose transaction is ours: a nested `db.transaction()` of a query builder would commit the
 * application's rows without the record that makes a retry harmless. Savepoints pass. A procedure that commits needs no rule
 * here: PostgreSQL refuses that inside a transaction.
 *
 * @module
 */

import { codeOf } from './strip-literals.ts'

/**
 * Most statements end here: without a semicolon only the first word counts, and it can only be hidden by a comment.
 */
const MAYBE = /;|^\s*(?:begin|start|commit|end|rollback|abort|prepare|--|\/\*)/i

/** Spares the savepoints of a guarded pool, which have a semicolon, the search for words. */
const MENTIONS = /begin|start|commit|end|rollback|abort|prepare/i

const WORD = /;|[A-Za-z_\u0080-\uffff][\w$\u0080-\uffff]*/g

const ROUTINE = /^create (?:or replace )?(?:function|procedure) /

/** Words of a statement that are looked at: enough for all options of BEGIN. */
const WORDS_MAX = 16

/** The first statement of `text` that begins or ends a transaction, by its first word (`commit`); undefined = none does. */
export function transactionControl(text: string): string | undefined {
  return MAYBE.test(text) && MENTIONS.test(text) ? statementsOf(text).find(isControl)?.[0] : undefined
}

/**
 * The effect of `text` on a transaction as a whole.
 * - `begin`, `commit`, `rollback`: this, and nothing else; `words` has the options, in lower case.
 * - `mixed`: it begins or ends one among other statements, or in a way that a savepoint cannot replace.
 */
export interface TransactionAct {
  readonly kind: 'begin' | 'commit' | 'rollback' | 'mixed'
  readonly words: string
}

/** Undefined = `text` neither begins nor ends a transaction. */
export function transactionAct(text: string): TransactionAct | undefined {
  if (!MAYBE.test(text)) return undefined
  const statements = statementsOf(text).filter((words) => words.length > 0)
  const control = statements.find(isControl)
  if (control === undefined) return undefined
  const words = control.join(' ')
  return { kind: statements.length > 1 || SPECIAL.test(words) ? 'mixed' : actOf(control[0]), words }
}

/** Two-phase commit, and the next transaction on the same connection. */
const SPECIAL = /\b(?:prepared?|chain)\b/

function actOf(word: string | undefined): TransactionAct['kind'] {
  if (word === 'begin' || word === 'start') return 'begin'
  return word === 'commit' || word === 'end' ? 'commit' : 'rollback'
}

/** The first words of each statement, in lower case. */
function statementsOf(text: string): readonly (readonly string[])[] {
  let words: string[] = []
  const statements = [words]
  // The body of `create function ... begin atomic ...; end` has semicolons of its own. Its `end` stands where a statement
  // would begin, unlike that of a `case`.
  let isInBody = false
  let before = ''
  for (const [piece] of codeOf(text).matchAll(WORD)) {
    const word = piece.toLowerCase()
    if (word === ';' && !isInBody) {
      words = []
      statements.push(words)
    } else if (isInBody) {
      isInBody = word !== 'end' || (before !== ';' && before !== 'atomic')
    } else if (before === 'begin' && word === 'atomic' && ROUTINE.test(words.join(' '))) {
      isInBody = true
    } else if (words.length < WORDS_MAX) {
      words.push(word)
    }
    before = word
  }
  return statements
}

function isControl([first = '', second, third]: readonly string[]): boolean {
  switch (first) {
    case 'begin':
    case 'commit':
    case 'end':
    case 'abort':
      return true
    case 'start':
    case 'prepare':
      return second === 'transaction'
    case 'rollback':
      // `rollback [work | transaction] to [savepoint] name`
      return second !== 'to' && third !== 'to'
    default:
      return false
  }
}

const SAVEPOINT =
  /^\s*(savepoint|release(?:\s+savepoint)?|rollback(?:\s+(?:work|transaction))?\s+to(?:\s+savepoint)?)\s+([^\s;]+)/i

export interface SavepointAct {
  readonly kind: 'savepoint' | 'release' | 'rollback'
  readonly name: string
}

export function savepointAct(text: string): SavepointAct | undefined {
  const [, words, name] = SAVEPOINT.exec(text) ?? []
  if (words === undefined || name === undefined) return undefined
  return { kind: words.toLowerCase().split(/\s/)[0] as SavepointAct['kind'], name: name.toLowerCase() }
}
