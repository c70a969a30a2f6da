/**
 * Write detection: whether a work may have written, judged by the texts of its statements.
 *
 * The server cannot say it cheaply, because the gate has given the transaction an id already. For `mayWrite`, a doubtful
 * statement, such as the call of an unknown function, counts as a write. A refusal needs certainty, and takes `effectOf`.
 *
 * @module
 */

import { inCode } from './strip-literals.ts'

/** Texts that are kept until the question is asked; a work with more counts as one that has written. */
const TEXTS_MAX = 200

const PLAIN_WRITE = /^\s*(?:insert|update|delete)\b/i
const READ =
  /^[\s(_]*(?:$|(?:select|with|values|table|show|set|reset|discard|close|prepare|deallocate|savepoint|release|rollback|lock)\b)/
const ROW_LOCK = /\bfor\s+(?:no\s+key\s+)?update\b/g
const WRITE = /\b(?:into|update|delete)\b/
const CERTAIN_WRITE =
  /^[\s(_]*(?:(?:insert|update|delete|merge|truncate|create|alter|drop|refresh)\b|copy\s+[^\s(][^]*\bfrom\b|(?:with|copy)\b[^]*[()][\s_]*(?:insert\s+into|merge\s+into|delete\s+from|update\s[^]*\sset)\b)/
const WRITES_NOTHING = /^[\s_]*(?:begin|start|commit|end|abort|listen|unlisten|notify|copy)\b/
const COMMIT = /^[\s_]*(?:commit|end)\b/
const CALL = /(?<![\w$\u0080-\uffff])([\w$\u0080-\uffff]+)\s*\(/g

const VERB =
  /\b(?:(?:insert|merge)\s+into|(?<!\b(?:for|do|key)\s+)update|delete\s+from|truncate(?:\s+table)?|copy|call)\b/gi
const NAME = '(?:"[^"\\0\\n]{1,63}"|[\\w$]{1,63})'
const MARKED_WRITE = /* @__PURE__ */ new RegExp(`\\0([a-z\\s]+)\\0\\s*(?:only\\s+)?(${NAME}(?:\\.${NAME})?)`, 'i')

/** Key words and built-in functions that stand before a parenthesis in ordinary reads. */
const HARMLESS = new Set(
  `select from join lateral on using where and or not in any all exists as by over filter having distinct union values when then
  else limit offset cast array row coalesce nullif greatest least count sum min max avg round lower upper length now extract
  date_trunc row_number array_agg string_agg json_agg jsonb_agg json_build_array json_build_object jsonb_build_object to_json
  row_to_json unnest version current_setting set_config clock_timestamp pg_advisory_xact_lock pg_try_advisory_xact_lock
  pg_advisory_unlock pg_advisory_unlock_all json_each_text strpos replace pg_get_function_sqlbody`.split(/\s+/),
)

export class WriteDetector {
  /** Undefined after a write. Most works are never asked, so reads are not examined before. */
  #texts: string[] | undefined = []

  note(text: string): void {
    if (this.#texts === undefined) return
    if (text === '' || PLAIN_WRITE.test(text) || this.#texts.length >= TEXTS_MAX) this.#texts = undefined
    else this.#texts.push(text)
  }

  get isPossible(): boolean {
    return this.#texts?.some(mayWrite) ?? true
  }
}

/** The first verb and its table, such as `insert into "order"`. Never a value. */
export function nameOfWrite(text: string): string | undefined {
  // No statement contains U+0000, so it marks the verbs outside literals and comments.
  const [, verb, table] = MARKED_WRITE.exec(inCode(text, (part) => part.replace(VERB, '\0$&\0'))) ?? []
  return verb && `${verb.toLowerCase().replace(/\s+/g, ' ')} ${table}`
}

export function mayWrite(text: string): boolean {
  return codeMayWrite(lowerCode(text))
}

/** `unknown`: only the server can tell (../guarded/write-refusal.ts). It cannot be asked about a text that commits by itself. */
export function effectOf(text: string): 'read' | 'write' | 'unknown' {
  // A prepared statement may be sent by its name alone.
  if (text === '') return 'unknown'
  const all = lowerCode(text).split(';')
  if (all.some((statement) => CERTAIN_WRITE.test(statement))) return 'write'
  if (all.every((statement) => WRITES_NOTHING.test(statement) || !codeMayWrite(statement))) return 'read'
  return all.some((statement) => COMMIT.test(statement)) ? 'write' : 'unknown'
}

/** A quoted name becomes the word `_`, so that a call of it is seen. */
function lowerCode(text: string): string {
  return inCode(text, (part) => part.toLowerCase(), ' _ ').replace(ROW_LOCK, '')
}

function codeMayWrite(code: string): boolean {
  if (WRITE.test(code) || !code.split(';').every((statement) => READ.test(statement))) return true
  return code.matchAll(CALL).some(([, name = '']) => !HARMLESS.has(name))
}
