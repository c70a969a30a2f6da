/**
 * `effectively-once finish`: lets a job finish an operation that its caller has left.
 *
 * @module
 */

import type { Command } from 'commander'
import type { ActNotice } from '../../../src/admin/actor-and-reason.ts'
import type { FinishingJob } from '../../../src/admin/repair/finish-by-job.ts'
import { type ActFlags, actOptions, IF_VERSION } from '../act.ts'
import { type CliIo, UsageError } from '../io.ts'
import { jsonFlag } from '../json-flag.ts'
import { withOnce } from '../load-once.ts'

interface FinishFlags extends ActFlags {
  readonly job: string
  readonly payload?: string
  readonly status?: string
  readonly key?: string
}

export function finish(program: Command, io: CliIo): void {
  actOptions(program.command('finish <id>').description('let a job finish a request whose caller does not come back'))
    .requiredOption('--job <kind>', 'name of a kind from once.define that takes the same steps')
    .option('--payload <json>', 'payload for the job (default: the stored one)')
    .option('--status <status>', 'status of the response to a later retry, 200 to 299, or none for once.run')
    .option('--key <key>', "the operation's key, if it was not stored and the job reads op.key")
    .option(...IF_VERSION)
    .action(async (id: string, flags: FinishFlags) => {
      const { job, key, actor, reason, ifVersion } = flags
      const given = { job, key, payload: jsonFlag('--payload', flags.payload), status: statusOf(flags) }
      let message = ''
      const act = { actor, reason, ifVersion, onNotice: (notice: ActNotice) => (message = notice.message) }
      const result = await withOnce(flags, io, (once) => once.admin.finish({ id }, given, act))
      if (result.answer !== 'queued') throw new Error(`${result.answer}: ${message}`)
      for (const line of flags.json === true ? [JSON.stringify(result)] : message.split('\n')) io.out(line)
    })
}

function statusOf({ status }: FinishFlags): FinishingJob['status'] {
  if (status === undefined || status === 'none') return status
  if (!/^2\d\d$/.test(status)) throw new UsageError('--status takes 200 to 299, or none')
  return Number(status)
}
