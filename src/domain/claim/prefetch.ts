/**
 * Prefetching: a worker leases jobs before it has slots for them, and starts them without another write.
 *
 * Such a claim is not counted, and the store does not know whether the job has begun. The worker *settles* it within
 * `PREFETCH_MS`: the job is finished, given back as if it had never been claimed, or its claim is counted. An act that depends
 * on whether a job has begun waits for that. If the worker stays silent, the job may have begun and is treated so.
 *
 * @module
 */

import { pause } from '../../shared/waiting.ts'

/** How long a claim stays unsettled, milliseconds. A quarter of the shortest lease, so it needs no renewal. */
export const PREFETCH_MS = 250
/** A job with a larger payload is not prefetched. */
export const PREFETCH_BYTES_MAX = 16_384

const LOOKS_MAX = 60
const LOOK_MS = 25

/** Repeats `act` while it answers `prefetched`. Its last call gets `waits` = false, and must then treat the job as begun. */
export async function whenSettled<Answer>(act: (waits: boolean) => Promise<Answer | 'prefetched'>): Promise<Answer> {
  for (let looks = 1; ; looks++) {
    const answer = await act(looks < LOOKS_MAX)
    if (answer !== 'prefetched') return answer
    await pause(LOOK_MS)
  }
}
