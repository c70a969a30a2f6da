/**
 * Stop times: how a stop divides its time, so that an open call can finish.
 *
 * @module
 */

/** Kubernetes, ECS and Heroku kill a process 30 seconds after SIGTERM. The rest of that time is for giving leases back. */
export const STOP_TIMEOUT_MS = 25_000
const NEW_CALLS_MS = 5_000
const ANSWER_MS = STOP_TIMEOUT_MS - NEW_CALLS_MS
const LATE_ANSWER_MIN_MS = 1_000

/** How long after a stop a call may still begin: half of its time, or less if that leaves under 20 seconds for the answer. */
export function newCallsMs(stopTimeoutMs: number): number {
  return Math.min(stopTimeoutMs / 2, Math.max(NEW_CALLS_MS, stopTimeoutMs - ANSWER_MS))
}

/** How long a call that ignores its abort is waited for. Its answer may be the only proof of a payment. */
export function lateAnswerMs(stopTimeoutMs: number): number {
  return Math.min(stopTimeoutMs, Math.max(LATE_ANSWER_MIN_MS, STOP_TIMEOUT_MS - stopTimeoutMs))
}
