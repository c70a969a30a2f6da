/**
 * Acts: the common part of commands that change something for a person. They take who acts and why, and fail if nothing
 * was changed.
 *
 * @module
 */

import type { Command } from 'commander'
import { type CliIo, ToldError } from './io.ts'
import { type OnceFlags, onceOptions } from './with-once.ts'

export interface ActFlags extends OnceFlags {
  readonly actor: string
  readonly reason: string
}

export function actOptions(command: Command): Command {
  return onceOptions(command)
    .requiredOption('--actor <who>', 'who does this; stored in the audit log')
    .requiredOption('--reason <why>', 'why; stored in the audit log')
}

/** How an act on one operation or effect ended. */
export function printAct(answer: string, flags: OnceFlags, io: CliIo): void {
  const hint = HINTS[answer]
  if (hint !== undefined) throw new NothingDone(`${answer}: ${hint}`)
  io.out(flags.json === true ? JSON.stringify({ answer }) : answer)
}

/** How an act on several messages ended: one line for each id. */
export function printAnswers(
  answers: readonly { readonly id: string; readonly answer: string }[],
  done: string,
  flags: OnceFlags,
  io: CliIo,
): void {
  const left = answers.filter(({ answer }) => answer !== done).length
  if (flags.json === true) {
    io.out(JSON.stringify({ answers }))
    if (left > 0) throw new ToldError()
    return
  }
  for (const { id, answer } of answers) io.out(`${id}  ${answer}`)
  if (left > 0) throw new NothingDone(`${left} of ${answers.length} messages were not ${done}; see above`)
}

const HINTS: Readonly<Record<string, string>> = {
  busy: 'a process is working on it; nothing was changed. Try again later',
  decided: 'it already has a result; nothing was changed',
  notFound:
    'there is no unfinished operation or call with this id and name; `npx --no effectively-once list` shows what there is. For a quarantined message add --outbox or --inbox',
  unaccounted:
    'the operation already has another result, which stays. Refund or accept this call, then run `npx --no effectively-once account PROVIDER_KEY`',
}

class NothingDone extends Error {}
