/**
 * Statement: a stable name for an SQL text, and whether its effect can outlive the process.
 *
 * @module
 */

const LABEL_CHARS = 60
const OUR_NAME = /^effectively-once:(.+)/
/** Sequelize and Knex give each savepoint a new name. No other run would have it, and each retry would seem to make progress. */
const NUMBERED_SAVEPOINT = /^savepoint (?:[\da-f]{8}-[\w-]+|trx\d+)$/
const CODE_BLOCK = /^\s*(?:do|create (?:or replace )?function\b[^$]*)\s*\$\w*\$/i
const WRITE = /(?<!\bfor (?:no key )?)\b(insert into|delete from|update|merge into)(?: only)? ([\w$.]+)/

/** The label of the statement that follows the renewal of a locked lease. */
export const LEASE_CHECK = 'select job.held'

/** The statement without its values: `insert into orders`, `select from users for update`, `COMMIT`. */
export function statementLabel(text: string): string {
  const label = labelOfParts(text).replace(NUMBERED_SAVEPOINT, 'savepoint')
  // The semicolons in a block of code do not end statements. Sequelize's `findOrCreate` sends its insert in one.
  return (CODE_BLOCK.test(text) ? label.split('; ').find((part) => WRITE.test(part)) : undefined) ?? label
}

/** The labels of the first statements between the semicolons of a text. */
function labelOfParts(text: string): string {
  const statements = withoutComments(text)
    // Literals must not appear in a name, and a semicolon in one does not end the statement.
    .replaceAll(/'(?:[^']|'')*'/g, '?')
    .split(';')
    .map((statement) => statement.replaceAll('"', '').replaceAll(/\s+/g, ' ').trim())
    .filter((statement) => statement !== '')
  const ours = statements.length === 1 ? OUR_NAME.exec(ownName(text) ?? '')?.[1] : undefined
  const labels = statements.slice(0, 3).map((statement) => oneLabel(statement, ours))
  return labels.join('; ').slice(0, LABEL_CHARS) || 'empty statement'
}

/** The first comment of a statement that is a single word. */
export function ownName(text: string): string | undefined {
  return /\/\*\s*([\w.:-]+)\s*\*\//.exec(text)?.[1]
}

function withoutComments(text: string): string {
  return text.replaceAll(/\/\*[\s\S]*?\*\//g, ' ').replaceAll(/--[^\n]*/g, ' ')
}

const VERBS: readonly (readonly [RegExp, string])[] = [
  [/^(begin|start transaction)\b/, 'BEGIN'],
  [/^(commit|end)\b/, 'COMMIT'],
  [/^(rollback to|release|savepoint)\b/, ''],
  [/^(rollback|abort)\b/, 'ROLLBACK'],
]

/** A `from` that no table follows: `extract(epoch from at)`, `a is distinct from b`. */
const NO_TABLE = /\((?![^()]*\bselect\b)[^()]*\bfrom\b|\bdistinct from\b/g

/** @param ours - The name of a statement of this package; used for a select that shows neither a table nor a function. */
function oneLabel(statement: string, ours: string | undefined): string {
  const lower = statement.toLowerCase()
  for (const [pattern, label] of VERBS) {
    if (pattern.test(lower)) return label === '' ? lower.split(' ').slice(0, 2).join(' ') : label
  }
  // Their first table would make them look like reads.
  if (ours === 'job.enqueue_new' || ours === 'job.enqueue_list') return `select ${ours}`
  // A timer sends it, so under the label of other statements it would change their numbers from run to run.
  if (ours === 'job.held') return LEASE_CHECK
  const writes = WRITE.exec(lower)
  if (writes !== null && !/^select\b/.test(lower)) return `${writes[1]} ${writes[2]}`
  const from = /^(?:select|with)\b[\s\S]*?\bfrom ([\w$.]+)/.exec(lower.replaceAll(NO_TABLE, ''))
  if (from !== null)
    // sql-built: a label for people, never sent.
    return `select from ${from[1]}${/\bfor (no key )?(update|share)\b/.test(lower) ? ' for update' : ''}`
  // A function that is called for its side effect.
  const call = /^select ([\w$.]+)\s*\(/.exec(lower)
  if (call !== null) return `select ${call[1]}`
  if (ours !== undefined && lower.startsWith('select ')) return `select ${ours}`
  return lower.split(' ').slice(0, 4).join(' ')
}

/** Command tags that change nothing, unless a function is called. */
const READS = new Set([
  'SELECT',
  'SHOW',
  'SET',
  'RESET',
  'BEGIN',
  'ROLLBACK',
  'SAVEPOINT',
  'RELEASE',
  'DISCARD',
  'FETCH',
])

/** Whether a statement with this command tag, answered outside of a transaction, may have changed something permanently. */
export function lasts(tag: string, text: string): boolean {
  const [verb = ''] = tag.split(' ')
  if (verb === 'START') return false
  if (verb === 'SELECT')
    return /\w\s*\(/.test(
      text.replaceAll(/\b(count|now|coalesce|in|max|min|exists|any|values|and|or|where)\s*\(/gi, ''),
    )
  if (/^(INSERT|UPDATE|DELETE|MERGE)\b/.test(tag)) return !tag.endsWith(' 0')
  return !READS.has(verb) && tag !== ''
}
