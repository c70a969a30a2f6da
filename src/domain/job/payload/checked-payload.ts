/**
 * Checked payload: applies a kind's `schema` before a job is stored, and again before each attempt, because other code may have
 * stored the job.
 *
 * @module
 */

import { describeIssues } from '../../../shared/schema-issues.ts'
import { InvalidPayload, type StandardSchema } from '../../../shared/standard-schema.ts'
import { bounded } from '../../../shared/waiting.ts'
import { GivenBack } from '../../lease/release-without-failure.ts'
import type { Engine } from '../../operation/engine.ts'
import type { RequestedJob } from '../../operation/new-job-record.ts'
import { decryptedPayload } from '../encryption/encrypted.ts'
import type { LeaseSettings } from '../options.ts'
import { type LiveOp, OpOf } from '../step/op.ts'
import { encodeJob } from './encode-job.ts'
import { decodeOutput, encodeOutput, withFirstDefaults } from './schema-output-encoding.ts'
import { jobOf, type StoredPayload } from './stored-job.ts'

type Handler<Tx> = (op: LiveOp<Tx>, payload: unknown) => unknown

/** A schema that never answers must not block the later starts of its key for ever. */
const TURN_MS_MAX = 30_000

/** The last check of each job that is being started. */
const checks = new Map<string, Promise<unknown>>()

/**
 * Adds the schema's output to the stored text. The calls for one key resolve in their order, or a slow check would let an older
 * payload replace a newer one.
 *
 * @throws {InvalidPayload}
 */
export async function checkedStart(
  schema: StandardSchema,
  wanted: RequestedJob,
  bytesMax: number,
): Promise<RequestedJob> {
  const { id } = wanted.attempt
  const earlier = checks.get(id)
  const check = withOutput(schema, wanted, bytesMax)
  const inTurn = Promise.allSettled([check, earlier && bounded(earlier, TURN_MS_MAX)])
  checks.set(id, inTurn)
  await inTurn
  if (checks.get(id) === inTurn) checks.delete(id)
  return await check
}

/** The schema gets a copy of the stored form, as in a worker. The caller may have changed its own object by now. */
async function withOutput(schema: StandardSchema, wanted: RequestedJob, bytesMax: number): Promise<RequestedJob> {
  const result = await schema['~standard'].validate(jobOf(wanted.payload).payload)
  if (result.issues) throw new InvalidPayload(String(wanted.kind), result.issues, describeIssues(schema, result.issues))
  const { key, payload } = jobOf(wanted.payload)
  return { ...wanted, payload: encodeJob(key, payload, bytesMax, encodeOutput(payload, result.value)) }
}

/** A kind's `key` or `scope` has failed with `error`. If the payload is invalid, that is the cause to report. */
export async function refuseInvalid(
  kind: string,
  schema: StandardSchema | undefined,
  payload: unknown,
  error: unknown,
): Promise<never> {
  if (schema === undefined) throw error
  const { issues } = await schema['~standard'].validate(payload)
  throw issues ? new InvalidPayload(kind, issues, describeIssues(schema, issues)) : error
}

export function callHandler<Tx>(
  handler: Handler<Tx>,
  op: LiveOp<Tx>,
  stored: StoredPayload,
  settings: LeaseSettings,
): unknown {
  if (settings.schema === undefined) return handler(op, stored.payload)
  return outputFor(settings.schema, op, stored, settings).then((payload) => {
    op.signal.throwIfAborted()
    return handler(op, payload)
  })
}

/** For `kind.run`, which may continue a job whose defaults an earlier call has stored. */
export async function callWithStored<Tx>(
  { store }: Engine<Tx>,
  handler: Handler<Tx>,
  op: LiveOp<Tx>,
  settings: LeaseSettings,
): Promise<unknown> {
  const job = await store.jobs.find(op.id)
  const stored = jobOf(job === undefined ? null : decryptedPayload(job, settings.encryption))
  return await callHandler(handler, op, stored, settings)
}

/** For the first attempt of a job in a batch. @throws If the payload is invalid, which an attempt of that job alone then reports. */
export async function outputOfNew(schema: StandardSchema, { payload, output }: StoredPayload): Promise<unknown> {
  const first = output === undefined ? undefined : decodeOutput(payload, output)
  const result = await schema['~standard'].validate(structuredClone(payload))
  if (result.issues) throw new Error('a payload of the batch is invalid')
  return withFirstDefaults(payload, first?.value, result.value)
}

async function outputFor<Tx>(
  schema: StandardSchema,
  op: LiveOp<Tx>,
  { payload, output }: StoredPayload,
  { version, finishes, eventName = '' }: LeaseSettings,
): Promise<unknown> {
  const first = output === undefined ? undefined : decodeOutput(payload, output)
  // An earlier handler was written for the schema of its time, or for none.
  if (op.version !== version && first === undefined) return payload
  if (op.version !== version && first?.isWhole === true) return first.value
  // A schema may change its argument.
  const result = await schema['~standard'].validate(structuredClone(payload))
  if (!result.issues) return withFirstDefaults(payload, first?.value, result.value)
  // Time or the job's own steps can falsify a check, such as "the seat is free". A charged order must still finish or be refunded.
  if (first?.isWhole === true && OpOf.isReplay(op)) return first.value
  const words = describeIssues(schema, result.issues)
  // Parking would lock out the caller of a request, whose own handler may work.
  if (finishes === true) throw new InvalidPayload(eventName, result.issues, words)
  const why = `its payload ${words}`
  throw new GivenBack('parked', why, `${why}. Make the schema accept it, or cancel the job`)
}
