/**
 * Batch: the option `handleBatch` of a kind. Such a kind also has an ordinary handler, whose one step is a batch of one job.
 *
 * A worker runs only first attempts together (../worker/batches.ts). Retries, `kind.run` and stores without batches use that handler.
 *
 * @module
 */

import type { StepRecord } from '../../../contracts/store/job/job-store.ts'
import { inOwnWords } from '../../../shared/error-name.ts'
import type { LiveWorkContext } from '../../transaction/context.ts'
import { handlerKey } from '../../transaction/downstream-key.ts'

/** A job in `handleBatch`. Later releases add members. */
export interface BatchedJob<Payload> {
  /** As `list`, `show` and warnings name it. */
  readonly id: string
  /** The parts of its scope. The jobs of one batch may have different scopes. */
  readonly scope: readonly string[]
  readonly key: string
  readonly payload: Payload
}

/** The argument of a kind's `handleBatch`. Later releases add members. */
export interface LiveJobBatchContext<Tx, Payload> extends Omit<LiveWorkContext<Tx>, 'downstreamKey'> {
  /** At least one, in no fixed order. */
  readonly jobs: readonly BatchedJob<Payload>[]
  /** A key for another system, derived from that job and `name`. A batch has no key, because its jobs change between attempts. */
  readonly downstreamKey: (name: string, job: BatchedJob<Payload>) => string
}

/** The options that go with `handleBatch`. */
export interface BatchOptions {
  /** Most jobs in one call of `handleBatch`. Default 50; 1 to 1_000. */
  readonly batchMax?: number | undefined
  /** Time limit of one call of `handleBatch`, milliseconds. Default 30_000; 100 to 3_600_000. */
  readonly handlerTimeoutMs?: number | undefined
}

export interface Batching {
  readonly handle: (context: LiveJobBatchContext<unknown, unknown>) => unknown
  /** 1 if the store or an option rules batches out. */
  readonly max: number
  readonly timeoutMs: number
}

const STEP = 'batch'

interface Checked {
  readonly handleBatch?: Batching['handle'] | undefined
  readonly batchMax: number
  readonly handlerTimeoutMs: number
  readonly timeoutMs: number
  readonly claimsMax: number
  readonly limit?: object | undefined
}

/** The part of `op` that one job needs. */
interface OpOfOne extends Omit<BatchedJob<unknown>, 'payload'> {
  transaction(
    name: string,
    work: (context: LiveWorkContext<unknown>) => unknown,
    options: { timeoutMs: number },
  ): unknown
}

/** Undefined for a kind with `handler`. @throws {TypeError} */
export function batchingOf(
  given: object,
  checked: Checked,
  canBatch: boolean,
  isRefund: boolean,
): Batching | undefined {
  const { handleBatch: handle, batchMax, handlerTimeoutMs, timeoutMs, claimsMax, limit } = checked
  const has = (name: string) => Reflect.get(given, name) !== undefined
  const misplaced = (
    handle === undefined ? ['batchMax', 'handlerTimeoutMs'] : ['handler', 'whenCancelled', 'whenUnused']
  ).find(has)
  if (misplaced !== undefined)
    throw new TypeError(`once.define takes ${misplaced} only ${handle === undefined ? 'with' : 'without'} handleBatch`)
  if (handle === undefined) return undefined
  if (isRefund) throw new TypeError('once.defineRefund takes no handleBatch, because a refund is a call')
  // A limit counts single claims. With `claimsMax: 1`, one crash would park the whole batch.
  const max = canBatch && limit === undefined && claimsMax > 1 ? batchMax : 1
  return { handle, max, timeoutMs: Math.min(handlerTimeoutMs, timeoutMs) }
}

export function handlerOfOne(batch: Batching): (op: OpOfOne, payload: unknown) => unknown {
  return (op, payload) => {
    const jobs = [{ id: op.id, scope: op.scope, key: op.key, payload }]
    const work = async (context: LiveWorkContext<unknown>) => (await resultsOf(batch, context, jobs))[0]
    return op.transaction(STEP, work, { timeoutMs: batch.timeoutMs })
  }
}

export function isBatchStep({ name, state }: StepRecord): boolean {
  return name === STEP && state === 'done'
}

/** Calls `handleBatch`. The list is empty if it has returned nothing. */
export async function resultsOf(
  { handle }: Batching,
  context: LiveWorkContext<unknown>,
  jobs: readonly BatchedJob<unknown>[],
): Promise<readonly unknown[]> {
  const { tx, outbox, now, signal } = context
  // Results go by position, so a handler that sorts this list would give them to other jobs.
  const value = await handle({ tx, outbox, now, signal, jobs: Object.freeze(jobs), downstreamKey })
  if (value === undefined) return []
  if (Array.isArray(value) && value.length === jobs.length) return value
  throw inOwnWords(new TypeError('handleBatch returns nothing, or a list with one result for each job'))
}

function downstreamKey(name: string, job: BatchedJob<unknown>): string {
  if (job?.id === undefined) throw inOwnWords(new TypeError('downstreamKey of handleBatch takes a name and a job'))
  return handlerKey(job.id, name)
}
