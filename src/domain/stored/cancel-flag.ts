/**
 * The flag of a cancel, which is the sign of the version (src/domain/act/cancel.ts).
 *
 * @module
 */

export function isCancelled(job: { readonly version: number } | undefined): boolean {
  return job !== undefined && job.version < 0
}

/** For people and their programs: the plain version, and the cancel flag as a member of its own. */
export function withCancelFlag<T extends { readonly version?: number | undefined }>(
  job: T,
): T & { readonly cancelled?: true } {
  return job.version !== undefined && job.version < 0 ? { ...job, version: -job.version, cancelled: true } : job
}
