/**
 * Acts: the common part of commands that change something for a person. They take who acts and why, and fail if nothing
 * was changed.
 *
 * @module
 */

import type { Command } from 'commander'
import type { ActNotice, VersionedActOptions } from '../../src/admin/actor-and-reason.ts'
import type { LiveAdmin } from '../../src/admin/admin-type.ts'
import { ACT_FLAGS } from '../../src/shared/cli-command.ts'
import { shellWord } from '../../src/shared/shell-word.ts'
import { type CliIo, ToldError } from './io.ts'
import { type OnceFlags, onceOptions, withOnce } from './load-once.ts'

export interface ActFlags extends OnceFlags {
  readonly actor: string
  readonly reason: string
  readonly ifVersion?: string
}

export function actOptions(command: Command): Command {
  return onceOptions(command)
    .requiredOption('--actor <who>', 'who does this; stored in the audit log')
    .requiredOption('--reason <why>', 'why; stored in the audit log')
}

/** For the acts on one operation. */
export const IF_VERSION = [
  '--if-version <version>',
  'do nothing if the operation has changed since `show` printed this version',
] as const

/** For the acts on messages. */
export const OUTBOX = ['--outbox', 'the ids are messages that could not be published'] as const
export const INBOX = ['--inbox', 'the ids are messages that a consumer could not process'] as const

type Perform<Result> = (admin: LiveAdmin, act: VersionedActOptions) => Promise<Result>

/** Performs an act on one operation or call. Scripts read the answer from standard output, so notices go to standard error. */
export async function actOnOne(
  done: string | readonly string[],
  flags: ActFlags,
  io: CliIo,
  perform: Perform<string>,
): Promise<void> {
  const { result: answer, notices } = await withNotices(flags, io, perform)
  if (![done].flat().includes(answer)) throw new NothingDone([answer, ...notices.values()].join(': '))
  io.out(flags.json === true ? JSON.stringify({ answer }) : answer)
  if (flags.json !== true) for (const notice of notices.values()) io.err(notice)
}

/** Performs an act on several messages, and prints an answer and a notice for each id. */
export async function actOnMessages(
  done: string,
  flags: ActFlags,
  io: CliIo,
  perform: Perform<readonly { readonly id: string; readonly answer: string }[]>,
): Promise<void> {
  const { result: answers, notices } = await withNotices(flags, io, perform)
  const left = answers.filter(({ answer }) => answer !== done).length
  if (flags.json === true) {
    io.out(JSON.stringify({ answers }))
    if (left > 0) throw new ToldError()
    return
  }
  for (const { id, answer } of answers) {
    io.out(`${id}  ${answer}`)
    for (const line of notices.get(id)?.split('\n') ?? []) io.err(`  ${line}`)
  }
  if (left > 0) throw new NothingDone(`${left} of ${answers.length} messages were not ${done}; see above`)
}

async function withNotices<Result>(flags: ActFlags, io: CliIo, perform: Perform<Result>) {
  const { actor, reason, config, database, schema } = flags
  // A suggested command has to reach the same tables. An address may hold a password.
  const place = Object.entries({ config, database: database && 'URL', schema })
    .map(([name, value]) => (value === undefined ? '' : `--${name} ${shellWord(value)} `))
    .join('')
  const notices = new Map<string | undefined, string>()
  const onNotice = ({ id, message }: ActNotice) =>
    notices.set(
      id,
      message.replaceAll(ACT_FLAGS, () => place + ACT_FLAGS),
    )
  const act = { actor, reason, onNotice, ...(flags.ifVersion !== undefined && { ifVersion: flags.ifVersion }) }
  return { result: await withOnce(flags, io, (once) => perform(once.admin, act)), notices }
}

class NothingDone extends Error {}
