/**
 * Work: a worker continues the operation of a route or of `once.run` with the handler of a kind.
 *
 * It is the same row, so lease, fence, steps, provider keys and fingerprint are those of the caller.
 *
 * @module
 */

import type { DueJob } from '../../../contracts/store/job.ts'
import { inOwnWords } from '../../../shared/error-name.ts'
import { isOnceError, OnceError } from '../../../shared/errors.ts'
import type { Reporter } from '../../../shared/reporter.ts'
import type { Engine } from '../../operation/engine.ts'
import type { KindHandler } from '../kind.ts'
import type { Op } from '../op.ts'
import type { LeaseSettings } from '../settings.ts'
import { finisherOf, LeftToCaller } from './caller.ts'
import { endingOfJob, responseOfJob } from './response.ts'
import { callerOf, dataOf, encryptedPart, hasBegun } from './stored.ts'

/** The arguments of one attempt of a worker. */
export interface Work<Tx> {
  readonly key: string
  readonly run: (op: Op<Tx>) => unknown
  readonly settings: LeaseSettings
}

/** @throws {LeftToCaller} The caller has done nothing yet. @throws {OnceError} The stored data cannot be read. */
export async function finishingWork<Tx>(
  { store }: Engine<Tx>,
  job: DueJob,
  handler: KindHandler<Tx, unknown, unknown>,
  ofKind: LeaseSettings,
): Promise<Work<Tx>> {
  const steps = await store.jobs.steps(job.id)
  if (!hasBegun(steps)) throw new LeftToCaller('NotBegun')
  const caller = callerOf(job)
  if (caller.encrypted === undefined && ofKind.encryption?.ring.refusePlain === true) {
    throw new OnceError('RESULT_UNAVAILABLE', 'the stored operation is not encrypted, and refusePlain is set')
  }
  // A caller without keys must still be able to read the steps and the response.
  const ring = encryptedPart(job.id, caller, steps) && ofKind.encryption?.ring
  const { key, payload } = dataOf(job.id, caller, ring)
  const { response: rules, retentionMs = ofKind.retentionMs } = caller
  const handle = (op: Op<Tx>) => handler(key === undefined ? withoutKey(op) : op, payload)
  return {
    key: key ?? '',
    run:
      rules === undefined
        ? handle
        : async (op) => endingOfJob(await responseOfJob(() => handle(op), rules.status), job.id, rules, ring),
    settings: { ...ofKind, retentionMs, encryption: ring && { ring, outcome: false }, finishes: true },
  }
}

/** Reports a job that does not fit the stored steps. Returns false if the end is one that any job can have. */
export function reportLeft(
  reporter: Reporter,
  { id, kind, error }: Pick<DueJob, 'id' | 'kind'> & { readonly error?: unknown },
): boolean {
  const name = finisherOf(kind)
  if (name === undefined) return false
  if (!isOnceError(error, 'STEP_CHANGED')) return error instanceof LeftToCaller
  const [difference] = error.message.split(/[;\n]|\. /)
  reporter.trouble(
    'finish-steps-differ',
    `job ${name} cannot finish operation ${id}: ${difference}. No step was repeated. Give the job the steps and ` +
      `requests of the first handler, then run \`npx --no effectively-once finish ${id} --job ${name}\``,
    name,
  )
  return true
}

/** An empty key could end up in an order or at a provider. */
function withoutKey<Tx>(op: Op<Tx>): Op<Tx> {
  return Object.defineProperty(op, 'key', {
    get() {
      throw inOwnWords(new TypeError('op.key was not stored by the earlier release; run `finish` again with --key'))
    },
  })
}
