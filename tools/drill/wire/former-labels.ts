/**
 * Former labels: the labels that statements had in earlier releases.
 *
 * A token names its step by the label, and users keep tokens in their tests. If a rewritten statement gets another label,
 * it needs a row here.
 *
 * @module
 */

import { labelOfParts, ownName, statementLabel } from './statement.ts'

const PREFIX = 'effectively-once:'

/** The words after `select` in each statement's earlier texts. */
const FORMER_TEXTS: ReadonlyMap<string, readonly string[]> = new Map([
  ['operation.gate', [':schema.gate()']],
  ['operation.open', [':schema.open()']],
  ['operation.lookup', ['o.id, o.token, o.state,']],
  ['job.gate', [':schema.step_gate()']],
  ['job.seal_step', [':schema.step_seal()']],
  ['job.enqueue_in', [':schema.enqueue()']],
  ['job.effect_resolve', [':schema.effect_resolve()', ':schema.effect_answer()']],
  ['job.find', ['o.id, o.scope, o.state,']],
  ['job.steps', ['r.standby, s.name, s.position,']],
  ['job.progress_read', ['s.standby, s.now_ms, p.number::text']],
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
  if (name?.startsWith(PREFIX) !== true) return []
  // Earlier releases ignored the name in the comment.
  const unnamed = statementLabel(text.replace(name, ''))
  const former = FORMER_TEXTS.get(name.slice(PREFIX.length)) ?? []
  const [, schema = ''] = /"([^"]+)"\./.exec(text) ?? []
  // sql-built: only its label is used; it is never sent.
  return [unnamed, ...former.map((words) => statementLabel(`select ${words.replace(':schema', () => schema)}`))]
}
