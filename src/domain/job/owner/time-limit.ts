/**
 * Time limit: ends the wait for a handler after `timeoutMs`, at a stop, and when the lease is lost.
 *
 * @module
 */

import { withReason } from '../../../shared/error-subtype.ts'
import { OnceError } from '../../../shared/errors.ts'
import type { HeldLease } from '../../lease/lease.ts'
import { asHandler } from '../../transaction/handler-context.ts'

/** Rejects after `timeoutMs` even if the handler ignores its signal. */
export function inTime(held: HeldLease, timeoutMs: number, handle: () => unknown): Promise<unknown> {
  return new Promise((resolve, refuse) => {
    const expire = (limitMs: number) => {
      const raisedMs = held.raisedTimeoutMs
      if (raisedMs > limitMs) timer = setTimeout(expire, raisedMs - limitMs, raisedMs)
      else
        held.stop(
          withReason('timedOut', new OnceError('TOO_BUSY', `The handler ran longer than ${limitMs} ms (timeoutMs)`)),
        )
    }
    let timer = setTimeout(expire, timeoutMs, timeoutMs)
    const end = () => {
      clearTimeout(timer)
      held.ignore(fail)
    }
    const fail = (reason: Error) => {
      end()
      refuse(reason)
    }
    held.listen(fail)
    asHandler(held, handle).then((value) => {
      end()
      resolve(value)
    }, fail)
  })
}
