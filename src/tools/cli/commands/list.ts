/**
 * `effectively-once list`: shows operations and messages that need a person.
 *
 * @module
 */

import { type Command, Option } from 'commander'
import type { JobRecord } from '../../../contracts/store/job.ts'
import type { Once } from '../../../once.ts'
import { type CliIo, UsageError } from '../io.ts'
import { type Listed, printList } from '../listing.ts'
import { wholeNumber } from '../whole-number.ts'
import { type OnceFlags, onceOptions, withOnce } from '../with-once.ts'

interface ListFlags extends OnceFlags {
  readonly only?: (typeof LISTS)[number]
  readonly state?: readonly string[]
  readonly limit?: number
  readonly after?: string
}

const STATES = ['processing', 'unknown', 'parked'] as const

const LISTS = ['operations', 'effects', 'outbox', 'inbox'] as const

export function list(program: Command, io: CliIo): void {
  const what = 'list what needs attention: unfinished operations, unexpected provider calls and messages in quarantine'
  onceOptions(program.command('list').description(what))
    .addOption(new Option('--only <list>', 'show only this list (default: all)').choices(LISTS))
    .option('--state <state...>', `operations in these states: ${STATES.join(', ')} (default: unknown parked)`)
    .option('--limit <n>', 'number of entries in each list (default: 100; at most 1000)', wholeNumber)
    .option('--after <id>', 'continue after this entry; needs --only operations or --only inbox')
    .action(async (flags: ListFlags) =>
      printList(await withOnce(flags, io, (once) => listed(once, flags)), flags.json === true, io),
    )
}

async function listed(once: Once<unknown>, { only, state: states, limit, after }: ListFlags): Promise<Listed> {
  if (after !== undefined && only !== 'operations' && only !== 'inbox') {
    throw new UsageError('--after needs --only operations or --only inbox')
  }
  if (states !== undefined && only !== undefined && only !== 'operations') {
    throw new UsageError('--state works with operations only: remove --only, or use --only operations')
  }
  const filter = { states: states as readonly JobRecord['state'][] | undefined, limit, after }
  const operations = only === undefined || only === 'operations' ? await once.admin.unfinished(filter) : []
  if (only === 'operations' || states !== undefined) return { operations, effects: [], outbox: [], inbox: [] }
  const effects = only === undefined || only === 'effects' ? await once.admin.unaccounted({ limit }) : []
  if (only === 'effects') return { operations, effects, outbox: [], inbox: [] }
  return { operations, effects, ...(await once.admin.quarantined({ of: only, limit, after })) }
}
