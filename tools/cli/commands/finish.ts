/**
 * `effectively-once finish`: lets a job finish an operation that its caller has left.
 *
 * @module
 */

import type { Command } from 'commander'
import type { FinishAnswer, FinishingJob, FinishRefusal } from '../../../src/domain/admin/repair/hand-over.ts'
import { howToUndo } from '../../../src/domain/admin/repair/notices.ts'
import { losesDigits } from '../../../src/shared/exact-json.ts'
import { type ActFlags, actOptions, IF_VERSION } from '../act.ts'
import { type CliIo, UsageError } from '../io.ts'
import { withOnce } from '../with-once.ts'

interface FinishFlags extends ActFlags {
  readonly job: string
  readonly payload?: string
  readonly status?: string
  readonly key?: string
}

const REFUSALS: Readonly<Record<FinishRefusal | 'changed', string>> = {
  notFound: 'there is no operation with this id; `npx --no effectively-once list` shows the unfinished ones',
  decided: 'the operation is already finished',
  busy: 'a process is working on the operation, or has died and its lease is not over yet. Try again later',
  changed: 'the operation has changed since that version. Look at it again with `show`',
  isJob: 'this is a job, and a worker of its own kind continues it. If it is parked, use `redrive`',
  notBegun: 'the operation has stored no call and no transaction, so there is nothing to finish',
  keysMissing:
    'the operation is encrypted. Add --config with a file that exports `once` and defines the job with the `encryption` of the route',
  payloadMissing: 'the operation has no stored payload. Add --payload with the JSON that the job needs',
  statusMissing:
    'an earlier release stored this operation. For a request, add the status of its response, such as --status 201; for once.run, add --status none',
  wrongStatus: '--status takes a number for a request, and none for once.run',
  wrongKey: '--key is not the key of this operation',
}

export function finish(program: Command, io: CliIo): void {
  actOptions(program.command('finish <id>').description('let a job finish a request whose caller does not come back'))
    .requiredOption('--job <kind>', 'name of a kind from once.define that takes the same steps')
    .option('--payload <json>', 'payload for the job (default: the stored one)')
    .option('--status <status>', 'status of the response to a later retry, 200 to 299, or none for once.run')
    .option('--key <key>', 'the key, if an earlier release stored the operation and the job reads op.key')
    .option(...IF_VERSION)
    .action(async (id: string, flags: FinishFlags) => {
      const { job, key, actor, reason, ifVersion } = flags
      const given = { job, key, payload: payloadOf(flags), status: statusOf(flags) }
      const result = await withOnce(flags, io, (once) => once.admin.finish({ id }, given, { actor, reason, ifVersion }))
      if (result.answer !== 'queued')
        throw new Error(`${result.answer}: ${REFUSALS[result.answer]}. Nothing was changed`)
      for (const line of flags.json === true ? [JSON.stringify(result)] : nextSteps(id, job, result)) io.out(line)
    })
}

function nextSteps(
  id: string,
  job: string,
  { version, steps, status, replaced }: FinishAnswer & { answer: 'queued' },
): string[] {
  const open = steps.filter(({ state }) => state === 'intended' || state === 'unknown')
  return [
    replaced === null || replaced === job ? 'queued' : `queued, in place of job ${replaced}`,
    `A worker that has job ${job}, version ${version}, continues after these steps: ${steps.map(({ name }) => name).join(', ')}.`,
    ...open.map(
      ({ name }) => `Call ${name} has no result yet. If the worker cannot get one safely, it waits for \`resolve\`.`,
    ),
    `A later retry gets the result of the job${status === null ? '' : `, by default with status ${status}`}.`,
    'If no worker takes it, `npx --no effectively-once list` shows it. To correct the job or the payload, run `finish` again.',
    howToUndo('operation.finish', id, 'undone'),
  ]
}

function payloadOf({ payload }: FinishFlags): unknown {
  if (payload === undefined) return undefined
  let parsed: unknown
  try {
    parsed = JSON.parse(payload)
  } catch {
    throw new UsageError('--payload takes JSON, for example \'{"cart":"cart-1"}\'')
  }
  if (losesDigits(payload)) throw new UsageError('--payload has a number that would lose digits; put it in quotes')
  return parsed
}

function statusOf({ status }: FinishFlags): FinishingJob['status'] {
  if (status === undefined || status === 'none') return status
  if (!/^2\d\d$/.test(status)) throw new UsageError('--status takes 200 to 299, or none')
  return Number(status)
}
