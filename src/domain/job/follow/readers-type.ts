import type { JobReference } from '../naming/naming.ts'
import type { JobOutcome } from '../step/child-options.ts'
import type { FollowEvent, FollowOptions } from './events.ts'

export interface Readers<Result> {
  /**
   * The outcomes of these jobs in their order, or undefined while one is unfinished. It does not wait: give it to `op.waitUntil`.
   *
   * @remarks
   * It also works outside a job. It follows a redrive, but knows only the first run of a key of `whenExists: 'latest'`.
   *
   * @throws {OnceError} RESULT_UNAVAILABLE if a job was never started, or is past its retention. NESTED_OPERATION in a transaction.
   */
  outcomes(jobs: readonly JobReference[]): Promise<JobOutcome<Result>[] | undefined>
  /**
   * The values of the job's `op.emit` from the first one, and then an event `end` with its outcome. Any process can follow a job, also
   * after it has ended. After an event `reset`, drop the values of its step.
   *
   * @remarks
   * It knows only the first run of a key of `whenExists: 'latest'`. A process reads for all its followers eight times a second, and keeps
   * the output of each followed job in memory once.
   *
   * @throws {OnceError} OUTCOME_UNKNOWN or OPERATION_PARKED if the job waits for a proof or a person; the errors of `outcomes`.
   */
  follow(job: JobReference, options?: FollowOptions): AsyncIterable<FollowEvent<Result>>
}
