/**
 * Part: what a drill file runs in the drill itself: set-up, provider, counts. Its errors say which part has failed, and one
 * that waits for something that never comes ends the drill, not the patience of whoever started it.
 *
 * @module
 */

import { bounded } from '../../../shared/waiting.ts'

/** Longer than migrations of a large schema take. */
const PART_MS = 120_000

/** @param name - As the file calls it. @throws {Error} when it fails or takes too long. */
export async function part<T>(name: string, work: () => T | Promise<T>, partMs: number = PART_MS): Promise<T> {
  const result = await bounded(
    // What it throws at once is told in the same words.
    new Promise<T>((resolve) => resolve(work())),
    partMs,
  ).catch((error: unknown) => {
    const [reason = ''] = (error instanceof Error ? error.message : String(error)).split('\n', 1)
    throw new Error(`${name} failed: ${reason}`, { cause: error })
  })
  if (result.kind === 'timeout') throw new Error(`${name} is not done after ${partMs / 1_000} s`)
  return result.value
}
