/**
 * `effectively-once list`: shows all stuck work, and why.
 *
 * @module
 */

import { type Command, Option } from 'commander'
import type { LiveAdmin } from '../../../src/admin/admin-type.ts'
import type { StandstillPlace } from '../../../src/contracts/store/admin/inspector.ts'
import type { JobRecord } from '../../../src/contracts/store/job/job-store.ts'
import { NO_INSPECTOR, PLACES, type Standstills } from '../../../src/domain/standstill/standstills.ts'
import type { LiveOnce } from '../../../src/once/once-type.ts'
import { type CliIo, ToldError, UsageError } from '../io.ts'
import { pausedJobs } from '../list/findings.ts'
import { runningProcesses } from '../list/processes.ts'
import { STATE_LINES } from '../list/states.ts'
import { withSameTarget } from '../list/target-flags.ts'
import { type Listed, printList } from '../listing.ts'
import { isOnMongo, type OnceFlags, onceOptions, withOnce } from '../load-once.ts'
import { wholeNumber } from '../whole-number.ts'

interface ListFlags extends OnceFlags {
  readonly only?: StandstillPlace
  readonly state?: readonly (JobRecord['state'] | 'refused')[]
  readonly limit?: number
  readonly after?: string
  readonly stillMs?: number
}

const STATES = ['processing', 'unknown', 'parked', 'refused'] as const
const ROWS = 100
const OVERVIEW_ROWS = 10

const NOTES = `
It only reads, and exits with 1 if it cannot read a part. Work that waits for the next \`once.work({ forMs })\` is
not listed. The first six states last until you act:
${STATE_LINES}`

export function list(program: Command, io: CliIo): void {
  onceOptions(program.command('list').description('list all stuck work, with the cause and the next step'))
    .addOption(new Option('--only <list>', 'show only this list (default: all)').choices(PLACES))
    .option('--state <state...>', `show only operations in these states: ${STATES.join(', ')}`)
    .option('--limit <n>', 'rows of each list (default: 10, or 100 with a filter or --json; at most 1000)', wholeNumber)
    .option('--after <id>', 'continue after this entry; needs `--only operations`, `--only inbox` or `--state refused`')
    .option('--still-ms <ms>', 'time that a call, a handler or a due job may take (default: 3000)', wholeNumber)
    .addHelpText('after', NOTES)
    .action(async (flags: ListFlags) => {
      checkFlags(flags)
      const { json = false } = flags
      const isWhole = flags.only === undefined && flags.state === undefined
      const limit = flags.limit ?? (isWhole && !json ? OVERVIEW_ROWS : ROWS)
      const print = async (once: LiveOnce<unknown>) => {
        const listed = await read(once.admin, { ...flags, limit })
        const processes = isWhole ? await runningProcesses(once.admin) : undefined
        printList({ ...listed, ...(await moneyIn(once.admin, listed)), processes }, json, withSameTarget(io, flags), {
          isWhole,
          limit,
          isOnMongo: isOnMongo(once),
          pausedJobs: await pausedJobs(once, json ? [] : listed.findings),
        })
        if (failures(listed).length > 0) throw new ToldError()
      }
      await withOnce(flags, io, print, {
        needsPostgres: flags.only === 'transactions' ? '--only transactions' : undefined,
      })
    })
}

function checkFlags({ only, state, after }: ListFlags): void {
  if (after !== undefined && only !== 'operations' && only !== 'inbox' && state?.join() !== 'refused') {
    throw new UsageError('--after needs --only operations or --only inbox')
  }
  if (state !== undefined && only !== undefined && only !== 'operations') {
    throw new UsageError('--state works with operations only: remove --only, or use --only operations')
  }
}

async function read(admin: LiveAdmin, flags: ListFlags): Promise<Listed & Standstills> {
  const { state: states, limit, after, stillMs } = flags
  const only = states === undefined ? flags.only : 'operations'
  const hasGroups = states === undefined && after === undefined
  const groups = hasGroups ? await admin.standstills({ of: only, limit, stillMs }) : { standstills: [], unread: [] }
  const unreadable = failures(groups).flatMap(({ of, source }) => (source === undefined ? [of] : []))
  const wants = (place: StandstillPlace) => (only ?? place) === place && !unreadable.includes(place)
  const unfinished = states?.filter((state) => state !== 'refused')
  const hasRefused = states?.includes('refused') ?? groups.standstills.some(({ state }) => state === 'refused')
  return {
    operations:
      wants('operations') && unfinished?.length !== 0
        ? await admin.unfinished({ states: unfinished, limit, after })
        : [],
    ...(hasRefused && { refused: await admin.refused({ limit, after }) }),
    effects: wants('effects') ? await admin.unaccounted({ limit }) : [],
    outbox: wants('outbox') ? (await admin.quarantined({ of: 'outbox', limit })).outbox : [],
    inbox: wants('inbox') ? (await admin.quarantined({ of: 'inbox', limit, after })).inbox : [],
    ...groups,
  }
}

async function moneyIn(
  admin: LiveAdmin,
  { operations, refused = [], effects }: Listed,
): Promise<Pick<Listed, 'money'>> {
  const money = await admin.money([...operations, ...refused, ...effects].map(({ id }) => id))
  return money.length === 0 ? {} : { money }
}

/** A store without an inspector has not failed: it still has the lists of single entries. */
function failures({ unread }: Standstills): Standstills['unread'] {
  return unread.filter(({ cause }) => cause !== NO_INSPECTOR)
}
