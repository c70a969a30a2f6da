/**
 * Hook: a function of the drill file that runs in the drill's own process, such as `setUp`, `provider` or a count. Its
 * errors name it, and a time limit keeps it from hanging the drill.
 *
 * @module
 */

import { bounded } from '../../../src/shared/waiting.ts'
import { messageOf } from '../../text/error-message.ts'
import { withoutPasswords } from '../passwords.ts'

/** Longer than migrations of a large schema take. */
const HOOK_MS = 120_000

/** @param name - Its name in the drill file. @throws {Error} It fails or takes too long. */
export async function callHook<T>(name: string, work: () => T | Promise<T>, hookMs: number = HOOK_MS): Promise<T> {
  const result = await bounded(
    // Turns a synchronous error into a rejection.
    new Promise<T>((resolve) => resolve(work())),
    hookMs,
  ).catch((error: unknown) => {
    throw new Error(`${name} failed: ${withoutPasswords(reasonOf(error))}`, { cause: error })
  })
  if (result.kind === 'timeout') throw new Error(`${name} is not done after ${hookMs / 1_000} s`)
  return result.value
}

/** For an error that a hook causes after it has returned, as an open connection does when its database is dropped. */
export function uncaughtError(error: unknown): Error {
  return new Error(
    `uncaught error outside of the handler: ${withoutPasswords(reasonOf(error))}. If \`effects\`, \`setUp\` or \`expire\` opens a connection ` +
      'or a pool, it must close it before it returns, or use its `query` instead',
    { cause: error },
  )
}

const reasonOf = (error: unknown): string => messageOf(error).split('\n', 1)[0] ?? ''
