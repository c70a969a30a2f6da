/**
 * Setting changes: finds the settings that a statement may change, in its text and in the functions that it calls.
 *
 * The server cannot be asked, because it does not list custom settings such as `app.tenant`. A name too many is harmless:
 * its value is read, and written only if it has changed.
 *
 * @module
 */

import { mayWrite } from '../transaction/write-detection.ts'

export interface SettingChange {
  /** In lower case, or `ALL`. Undefined if it is computed. */
  readonly name: string | undefined
  /** Undefined if it is computed. */
  readonly isLocal: boolean | undefined
}

export interface NamedChange {
  readonly name: string
  readonly isLocal: boolean
  /** The real name is computed, and may be another one. */
  readonly isGuess?: boolean
}

/** By the name of a function, in lower case. The empty name stands for all triggers. */
export type Setters = ReadonlyMap<string, readonly SettingChange[]>

/** The name in RESET ALL. */
export const ALL = 'all'

const NONE: readonly never[] = []
const GUESSES_MAX = 200

const MAYBE = /set(?:\s|_config)/i
const CALL = /\b\w+(?="?\s*\()/g
const CUSTOM_NAME = /\b[a-z_]\w{0,62}(?:\.\w{1,63}){1,5}/gi

/** The start of a statement, also in PL/pgSQL, and the comments before its first word. */
const START = String.raw`(?:^|;|\b(?:begin|then|else|loop)\b|\bexecute\s+(?:format\s*\(\s*)?')(?:\s|--.{0,999}\n|/\*(?:[^*]|\*(?!/)){0,999}\*/)*`
const SET = new RegExp(
  String.raw`${START}(?:re)?set\s+(?:(local)\s+|session\s+)?` +
    String.raw`(?:(time\s+zone|session\s+authorization|characteristics|role|schema|names)(?![\w.])|([\w."]+)\s*(?=[=;'/-]|to\b|from\b|$))`,
  'gi',
)
/** A SET whose name PL/pgSQL puts together. */
const COMPUTED_SET = /\bexecute\s+(?:format\s*\(\s*)?'(?:re)?set\s+(?:(local)\s+|session\s+)?[\w."]*(?:%|'\s*\|\|)/gi
/** The settings behind the forms of SET that have key words, by their first word. */
const SPELLED: Readonly<Record<string, readonly string[]>> = {
  time: ['timezone'],
  session: ['session_authorization', 'role'],
  characteristics: ['default_transaction_isolation', 'default_transaction_read_only'],
  role: ['role'],
  schema: ['search_path'],
  names: ['client_encoding'],
}
/** They end with their savepoint, and PostgreSQL refuses to change them back. */
const OF_TRANSACTION = /^transaction_(?:isolation|read_only|deferrable)$/
/** It must last from one statement of ../operation/callers-outbox.ts to the next, and harms no other client. */
const SAVEPOINT_TOKENS = 'effectively_once.marks'

/** @param isInTransaction - Decides a computed `is_local`: outside a transaction, a local setting would be useless. */
export function settingChanges(
  text: string,
  values: readonly unknown[],
  setters: Setters,
  isInTransaction: boolean,
): readonly NamedChange[] {
  const called = setters.size === 0 ? NONE : (text.match(CALL) ?? NONE)
  // Local settings of triggers are common, and following them would cost round trips for each write.
  const fired = setters.has('') && mayWrite(text) ? (setters.get('') ?? NONE).filter(({ isLocal }) => !isLocal) : NONE
  if (called.length + fired.length === 0 && !MAYBE.test(text)) return NONE
  return [
    ...fired,
    ...called.flatMap((name) => setters.get(name.toLowerCase()) ?? NONE),
    ...writtenChanges(text, values),
  ]
    .flatMap(({ name, isLocal = isInTransaction }): readonly NamedChange[] =>
      name === undefined
        ? guessedNames(text, values).map((each) => ({ name: each, isLocal, isGuess: true }))
        : [{ name, isLocal }],
    )
    .filter(({ name }) => !OF_TRANSACTION.test(name) && name !== SAVEPOINT_TOKENS)
}

/** The changes that the text itself shows. */
export function writtenChanges(text: string, values: readonly unknown[]): readonly SettingChange[] {
  const statements = [...text.matchAll(SET)].flatMap(([, local, words, name = '']) => {
    const names = SPELLED[words?.toLowerCase().split(/\s/)[0] ?? ''] ?? [name.replaceAll('"', '').toLowerCase()]
    return names.map((each) => ({ name: each, isLocal: local !== undefined }))
  })
  const calls = [...text.matchAll(/\bset_config"?\s*\(/gi)].map(({ 0: call, index }) => {
    const given = argumentsAt(text, index + call.length)
    const [name, local] = [given[0], given.at(-1)].map((argument) => constantOf(argument ?? '', values))
    return { name, isLocal: local === undefined ? undefined : /^(?:t|y|on|1)/.test(local) }
  })
  const computed = [...text.matchAll(COMPUTED_SET)].map(([, local]) => ({
    name: undefined,
    isLocal: local !== undefined,
  }))
  return [...statements, ...calls, ...computed]
}

function argumentsAt(text: string, start: number): readonly string[] {
  const delimiters = /'[^']*'|[()[\],]/g
  delimiters.lastIndex = start
  const found: string[] = []
  let from = start
  let depth = 1
  for (let delimiter = delimiters.exec(text); delimiter !== null && depth > 0; delimiter = delimiters.exec(text)) {
    if ('(['.includes(delimiter[0])) depth += 1
    if (')]'.includes(delimiter[0])) depth -= 1
    if (depth > 0 && (depth > 1 || delimiter[0] !== ',')) continue
    found.push(text.slice(from, delimiter.index))
    from = delimiters.lastIndex
  }
  return found
}

/** The value of a literal or a parameter, in lower case. */
function constantOf(argument: string, values: readonly unknown[]): string | undefined {
  const [, literal, word, position] = /^(?:'+([\w.]+)'+|(true|false)|\$(\d+))(?:::\w+)?$/i.exec(argument.trim()) ?? []
  const value = literal ?? word ?? values[Number(position) - 1]
  return /^(?:string|boolean|number)$/.test(typeof value) ? String(value).toLowerCase() : undefined
}

/** A computed name usually arrives as an argument, in a list or as a key of JSON. */
function guessedNames(text: string, values: readonly unknown[]): readonly string[] {
  const words = values.flat(2).flatMap((value) => {
    if (typeof value === 'string') return value
    return typeof value === 'object' && value !== null && !ArrayBuffer.isView(value) ? Object.keys(value) : NONE
  })
  const names = [text, ...words].join(' ').toLowerCase().match(CUSTOM_NAME) ?? NONE
  return [...new Set(['role', 'search_path', ...names])].slice(0, GUESSES_MAX)
}
