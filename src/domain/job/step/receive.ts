/**
 * Receive: `op.receive` is the wait for the signal that holds the next message (../../act/message.ts). A time-out leaves that signal open.
 *
 * @module
 */

import { inOwnWords } from '../../../shared/error-name.ts'
import { messageName } from '../../stored/wait-names.ts'
import { checkMessageName } from '../naming/step-name.ts'
import type { Waited } from './op.ts'
import type { WaitLength } from './wait-length.ts'
import { type WaitingRun, waitStep } from './waits.ts'

export async function receiveStep<T>(run: WaitingRun, name: string, length: WaitLength): Promise<Waited<T>> {
  try {
    checkMessageName(name)
    if (run.settings.refunds?.has(name) === true)
      throw inOwnWords(new TypeError(`whenUnused makes the signal "${name}" a payment, so take it with op.waitFor`))
  } catch (error) {
    // Without `await`, the job would succeed as if it had waited.
    throw run.admission.suspend(error)
  }
  const { received } = run.beginWait()
  const number = (received.get(name) ?? 0) + 1
  const wait = { name: messageName(name, number), for: 'signal' } as const
  const end = await waitStep<T>(run, wait, { ...length, keepOpen: true })
  if (!end.timedOut) received.set(name, number)
  return end
}
