/**
 * `effectively-once undo`: takes back a resolve, redrive, finish, discard or account, unless later work depends on it.
 *
 * @module
 */

import type { Command } from 'commander'
import type { UndoReference } from '../../../src/admin/repair/undo.ts'
import { type ActFlags, actOnMessages, actOnOne, actOptions, IF_VERSION, INBOX, OUTBOX } from '../act.ts'
import { type CliIo, UsageError } from '../io.ts'
import { referenceOf } from './resolve.ts'

interface UndoFlags extends ActFlags {
  readonly effect?: string
  readonly providerKey?: string
  readonly outbox?: boolean
  readonly inbox?: boolean
}

const FORMS = `
  undo resolve ID [--effect NAME]
  undo resolve --provider-key KEY
  undo redrive|finish ID
  undo redrive|discard --outbox|--inbox ID...
  undo account PROVIDER_KEY`

const NOTES = `
An act can be undone for 24 hours, newest first, but not after its operation or message has run again. A worker
takes a job within seconds, or 30 seconds after \`resolve\`. The forms are:${FORMS}`

export function undo(program: Command, io: CliIo): void {
  const what = 'take back a resolve, redrive, finish, discard or account, unless later work depends on it'
  actOptions(program.command('undo <act> [id...]').description(what))
    .option('--effect <name>', 'the call that was resolved; without it, the whole operation')
    .option('--provider-key <key>', 'the call that was resolved, instead of an operation id')
    .option(...OUTBOX)
    .option(...INBOX)
    .option(...IF_VERSION)
    .addHelpText('after', NOTES)
    .action(async (verb: string, ids: readonly string[], flags: UndoFlags) => {
      if (verb !== 'resolve' && (flags.effect ?? flags.providerKey) !== undefined) throw wrongUse()
      if (flags.outbox === true || flags.inbox === true) return await undoMessages(verb, ids, flags, io)
      const reference = oneReference(verb, ids, flags)
      await actOnOne('undone', flags, io, (admin, act) => admin.undo(reference, act))
    })
}

function oneReference(verb: string, [id, another]: readonly string[], flags: UndoFlags): UndoReference {
  if (another !== undefined) throw wrongUse()
  if (verb === 'resolve') return { resolve: referenceOf(id, flags) }
  if (verb === 'redrive' && id !== undefined) return { redrive: { id } }
  if (verb === 'finish' && id !== undefined) return { finish: { id } }
  if (verb === 'account' && id !== undefined) return { account: { providerKey: id } }
  throw wrongUse()
}

async function undoMessages(verb: string, ids: readonly string[], flags: UndoFlags, io: CliIo): Promise<void> {
  if ((verb !== 'redrive' && verb !== 'discard') || flags.outbox === flags.inbox || ids.length === 0) throw wrongUse()
  const of = flags.inbox === true ? 'inbox' : 'outbox'
  await actOnMessages('undone', flags, io, async (admin, act) => {
    // Refuses an invalid id before the first message is changed.
    await admin.quarantined({ of, ids, limit: 1 })
    const answers = []
    for (const id of new Set(ids)) {
      const message = of === 'inbox' ? { inbox: id } : { outbox: id }
      const reference = verb === 'redrive' ? { redrive: message } : { discard: message }
      const answer = await admin.undo(reference, { ...act, onNotice: (notice) => act.onNotice?.({ ...notice, id }) })
      answers.push({ id, answer })
    }
    return answers
  })
}

function wrongUse(): UsageError {
  return new UsageError(`undo takes the act and its subject, in one of these forms:${FORMS}`)
}
