/**
 * Stall: notices work that does not end, without a timer or a clock reading for each piece of work.
 *
 * It counts looks instead of time, so a process that was suspended does not blame its database or broker.
 *
 * @module
 */

const LOOK_MS = 500
export const STALL_SECONDS = 3
const LOOKS = (STALL_SECONDS * 1_000) / LOOK_MS

/** Calls `look` twice a second until `signal` aborts. Does not keep the process alive. */
export function keepLooking(signal: AbortSignal, look: () => void): void {
  if (signal.aborted) return
  const timer = setInterval(look, LOOK_MS).unref()
  signal.addEventListener('abort', () => clearInterval(timer), { once: true })
}

/** Waits for a rare step, such as a start, and calls `onStall` once if it takes longer than STALL_SECONDS. */
export async function watched<T>(step: Promise<T>, onStall: () => void): Promise<T> {
  const ended = new AbortController()
  const stall = new Stall()
  keepLooking(ended.signal, () => {
    if (stall.begins(step)) onStall()
  })
  return await step.finally(() => ended.abort())
}

export class Stall {
  #oldest: unknown
  #looks = 0

  /** Call at each look with the oldest unfinished work. True once, after it has been the oldest for STALL_SECONDS. */
  begins<Work>(oldest: Work | undefined): oldest is Work {
    this.#looks = oldest !== undefined && oldest === this.#oldest ? this.#looks + 1 : 0
    this.#oldest = oldest
    return this.#looks === LOOKS
  }
}
