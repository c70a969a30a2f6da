/**
 * The answers of `once.admin.finish` in words.
 *
 * @module
 */

import { listed } from '../known-names.ts'
import { howToUndo } from './notices.ts'

const REFUSALS = {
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
} as const

export function refusedFinish(answer: keyof typeof REFUSALS): string[] {
  return [`${REFUSALS[answer]}. Nothing was changed`]
}

export const UNKNOWN_KIND = 'is not known, so perhaps no worker will take it'

/** No refusal, because a kind whose worker has not run lately may have left no trace. */
export function unknownKindLines(job: string, known: readonly string[]): string[] {
  return known.includes(job) ? [] : [`The kind "${job}" ${UNKNOWN_KIND}. Known: ${listed(known)}.`]
}

interface Queued {
  readonly version: number
  readonly steps: readonly { readonly name: string; readonly state: string }[]
  readonly status: number | null
  readonly replaced: string | null
}

export function queuedFinish(id: string, job: string, { version, steps, status, replaced }: Queued): string[] {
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
