/**
 * Runs per key: the jobs that `latest` has stored for one key. A run begins after all older ones have ended. (SC52)
 *
 * @module
 */

/** Members of a job that only `find` and `claimDue` return. */
export interface RunFacts {
  /** The job has the id of a key that was started with `latest`. */
  readonly hasRuns?: boolean | undefined
  /** A release has said that the handler has called `op.onRejected`. */
  readonly compensates?: boolean | undefined
  /** As in `NewJob`. */
  readonly compensatesEarly?: boolean | undefined
  /** The job whose start has cancelled it (src/domain/act/end.ts). */
  readonly replacedBy?: string | undefined
}

export interface RunWait {
  /** The older run. `claimDue` skips the waiting one while that run is held. */
  readonly behind: string
  readonly dueInMs: number
  readonly reason: string
}

export interface JobRuns<Lease> {
  /**
   * The ids of the key's unfinished runs and of its newest run, oldest first. An outcome that can still be undone counts as
   * unfinished. The cost must not grow with the number of finished runs.
   */
  ofKey(keyId: string): Promise<readonly string[]>
  /**
   * Undoes a claim whose handler has not started: fence, counts and history become what they were. So `latest` can still give a
   * newer payload to a run that has only waited. Does nothing without the live lease.
   */
  unclaim(lease: Lease, wait: RunWait): Promise<void>
}
