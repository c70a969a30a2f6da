/**
 * Former labels: the labels that statements had in earlier releases.
 *
 * A token names its step by the label, and users keep tokens in their tests. If a rewritten statement gets another label,
 * it needs a row here.
 *
 * @module
 */

import { LEASE_CHECK, labelOfParts, ownName, statementLabel } from './statement.ts'

const PREFIX = 'effectively-once:'

/** Each act on a job had a statement of its own. A select without a table or function was labelled by its name. */
const ACTS = [
  ...['effect_resolve', 'effect_answer', 'effect_account', 'job_end', 'job_redrive', 'job_rerun', 'job_resolve'].map(
    (name) => `select :schema.${name}()`,
  ),
  ...['signal', 'end', 'outdate', 'refused_close'].map((name) => `/* ${PREFIX}job.${name} */ select 1`),
  'select from :schema.job_latest',
  'update :schema.unaccounted',
]

/** The words that gave each statement its earlier labels. */
const FORMER_TEXTS: ReadonlyMap<string, readonly string[]> = new Map([
  ['operation.gate', ['select :schema.gate()']],
  ['operation.open', ['select :schema.open()']],
  ['operation.lookup', ['select o.id, o.token, o.state,']],
  ['job.gate', ['select :schema.step_gate()']],
  ['job.seal_step', ['select :schema.step_seal()']],
  ['job.enqueue_in', ['select :schema.enqueue()']],
  ['job.enqueue_new', ['select :schema.enqueue()', 'select nullif()']],
  ['job.enqueue_list', ['select :schema.enqueue()', 'select nullif()']],
  ['job.change', ACTS],
  ['job.find', ['select o.id, o.scope, o.state,']],
  ['job.steps', ['select r.standby, s.name, s.position,']],
  ['job.progress_read', ['select s.standby, s.now_ms, p.number::text']],
  ['job.claim_due', ['update :schema.operation', 'update of']],
  ['job.replace', ['select :schema.job_keep_digests()']],
  ['job.latest', ['select :schema.job_keep_digests()']],
  ['inbox.claim_due', ['update :schema.inbox_waiting', 'update of']],
  ['inbox.open_unmarked', ['select from :schema.inbox_waiting']],
])

const ROW_LOCK = /\bfor\s+(?:no\s+key\s+)?update\s+(of|skip|nowait)\b/i

export function formerLabels(text: string): readonly string[] {
  // Earlier releases took the lock in `with due as (select ... for update skip locked) ...` for the statement's verb.
  const word = /\bwith\b/i.test(text) ? ROW_LOCK.exec(text)?.[1]?.toLowerCase() : undefined
  // They also split a block of code at its semicolons, and kept the name of every savepoint.
  const split = [labelOfParts(text)].filter((label) => label !== statementLabel(text))
  // sql-built: a label for people, never sent.
  return [...(word === undefined ? [] : [`update ${word}`]), ...split, ...formerOwnLabels(text)]
}

function formerOwnLabels(text: string): readonly string[] {
  const name = ownName(text)
  // The lease check shared its label with other statements, and a token means one of those.
  if (name?.startsWith(PREFIX) !== true || statementLabel(text) === LEASE_CHECK) return []
  // Earlier releases ignored the name in the comment.
  const unnamed = statementLabel(text.replace(name, ''))
  const former = FORMER_TEXTS.get(name.slice(PREFIX.length)) ?? []
  const [, schema = ''] = /"([^"]+)"\./.exec(text) ?? []
  return [unnamed, ...former.map((words) => statementLabel(words.replace(':schema', () => schema)))]
}
