import type { JobReference } from '../naming/naming.ts'
import type { JobOutcome } from '../step/child-options.ts'
import type { FollowEvent, FollowOptions } from './events.ts'
import type { JobStatus } from './status-type.ts'

export interface Readers<Result> {
  /**
   * The job's state, why it waits, its failed attempts, its latest output, the counts of its children, and its outcome. The answer is
   * plain JSON without error texts, for a page that polls. A key without a job, or past its retention, has the state `notFound`.
   *
   * @remarks
   * It does not check who may see the job. It follows a redrive, and reads the newest run of `whenExists: 'latest'`.
   *
   * A provider's refusal that has rejected the job appears as `{ code: 'REFUSED' }`, and counts as read, so a bulk redrive leaves the job
   * out. The counts of 1,000 children or more may be old: by 50 ms for each thousand.
   *
   * @throws {OnceError} NESTED_OPERATION in a transaction; STORE_UNAVAILABLE; SECRET_MISSING.
   */
  status(job: JobReference): Promise<JobStatus<Result>>
  /**
   * The outcomes of these jobs in their order, or undefined while one is unfinished. It does not wait: give it to `op.waitUntil`.
   *
   * @remarks
   * It also works outside a job. It follows a redrive, and reads the newest run of a key of `whenExists: 'latest'`, unless the caller has started that key as its child.
   *
   * @throws {OnceError} RESULT_UNAVAILABLE if a job was never started, or is past its retention. NESTED_OPERATION in a transaction.
   */
  outcomes(jobs: readonly JobReference[]): Promise<JobOutcome<Result>[] | undefined>
  /**
   * The values of the job's `op.emit` from the first one, and then an event `end` with its outcome. Any process can follow a job, also
   * after it has ended. After an event `reset`, drop the values of its step.
   *
   * @remarks
   * Of a key of `whenExists: 'latest'`, it follows the run that is the newest at the call. After an abort it ends without an event `end`.
   * A process reads for all its followers eight times a second, and keeps
   * the output of each followed job in memory once.
   *
   * @throws {OnceError} OUTCOME_UNKNOWN or OPERATION_PARKED if the job waits for a proof or a person; the errors of `outcomes`.
   */
  follow(job: JobReference, options?: FollowOptions): AsyncIterable<FollowEvent<Result>>
}
