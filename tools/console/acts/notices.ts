/**
 * The notices of `once.admin` for a reader who has buttons and no terminal.
 *
 * @module
 */

import { CLI } from '../../../src/shared/cli-command.ts'

/** By answer, for notices that only make sense with their command. */
export const REFUSALS: Readonly<Record<string, string>> = {
  changed: 'It has changed since this dialog showed it. Read the new dry run, and decide again.',
  openCall: 'A call of this operation has no known result. Resolve that call instead.',
  keysMissing: 'The operation is encrypted, and the process of this console has no route or job with its keys.',
  payloadMissing: 'The operation has no stored payload. Enter the JSON that the job needs.',
  statusMissing: 'An earlier release stored this operation. Enter the status of its response, or none for once.run.',
  wrongStatus: 'The status must be a number for a request, and none for once.run.',
}

const REPLACEMENTS: readonly (readonly [RegExp, string])[] = [
  [/^queued.*|^Nothing was changed\.( After a cancel:)?$|\. Nothing was changed$|; `npx .*| \(see --config\)/g, ''],
  [/To (let it )?continue, run `[^`]*`/, 'Redrive it to let it continue'],
  [/(let a job finish it): `[^`]*`/, '$1'],
  [/until `npx [^`]*`/, 'until it is resolved'],
  [/then run `npx [^`]*`/, 'then account for it under Attention'],
  [/`undo` takes back each one/, 'Each one can be undone under Audit'],
  [/`show` tells/, 'The timeline tells'],
  [/appears in `list`/, 'appears under Attention'],
  [/work of op\.onRejected/, 'compensation'],
  [/that work waits/, 'the compensation waits'],
  [/run `finish` again/, 'finish it again'],
  [/ To prevent the repeat, add --no-resend.*/, ''],
  [/`cancel`/, 'Abort'],
  [/`account`/, '"Account for it"'],
  [/`finish`/, 'Finish'],
  [/`resolve`/, 'Resolve'],
  [/`redrive`/, 'Redrive'],
  [/^Would cancel/, 'Would abort'],
  [/^(\d+ of \d+ operations?) cancelled/, '$1 aborted'],
]

/** The buttons say "Abort" and "Account for it", and "Close" only closes a dialog. */
export function withPageVerbs(advice: string): string {
  return advice
    .replace(/(?<=^|: )A cancelled/, 'An aborted')
    .replaceAll('Its operation was cancelled', 'Its operation was aborted')
    .replaceAll('no work of op.onRejected compensated', 'nothing compensated')
    .replaceAll(/(?<=[:,] |, or )cancel(?= it|\.)/g, 'abort')
    .replaceAll(/(?<=by hand and |[Tt]hen )close(?= it| one call| the operation)/g, 'account for')
}

const FLAG = /[ `]--[a-z]/

/** Advice without the flags of the command, for which the page has buttons and fields. */
export function adviceInPageWords(advice: string): string {
  return withPageVerbs(advice)
    .replace(/ To (retry one at once|end it now)\./, '')
    .replaceAll(/(?<=end the operation with )`resolve --found`(, or with `[^`]*`)?/g, 'resolve in a terminal')
    .replace('--not-applied', '"Not applied"')
    .replaceAll('`show --data`', '"Read data" on its timeline')
    .replaceAll('`jobs --kind`', 'the page Jobs')
    .split(/(?<=[.?]) (?=[A-Z`])/)
    .filter((sentence) => !FLAG.test(sentence))
    .join(' ')
}

/** A sentence that still names a command or a flag after the replacements is left out. */
export function inPageWords(notice: string): string[] {
  return notice.split('\n').flatMap((line) => {
    const kept = REPLACEMENTS.reduce((words, [from, to]) => words.replace(from, to), withPageVerbs(line))
      .split(/(?<=[.?]) (?=[A-Z`])/)
      .filter((sentence) => !sentence.includes(CLI) && !FLAG.test(sentence))
      .join(' ')
    return kept === '' ? [] : kept.replace(/^./, (first) => first.toUpperCase()).replace(/[^.?]$/, '$&.')
  })
}
