/**
 * Audited reading: reading users' data is an act. If the audit log cannot be written, the data is still returned, because a
 * standby or a role without that right must not keep an operator from a repair.
 *
 * @module
 */

import type { Engine } from '../../domain/operation/engine.ts'
import { isOnceError } from '../../shared/errors.ts'
import { callSafely } from '../../shared/safe-callback.ts'
import { type ActOptions, checkAct } from '../actor-and-reason.ts'

export interface ReadOptions {
  /** Who reads; stored in the audit log. Default: the database's role. */
  readonly actor?: string | undefined
  /** The reason for the read; stored in the audit log. Default `not given`. */
  readonly reason?: string | undefined
  /** Gets a notice if the audit log cannot be written. Default: the warning `read-not-audited`. */
  readonly onNotice?: ActOptions['onNotice']
}

export const READ_OPTIONS = ['actor', 'reason', 'onNotice'] as const
const NO_REASON = 'not given'

export function checkRead({ actor = 'the role', reason = NO_REASON, onNotice }: ReadOptions): void {
  checkAct({ actor, reason, onNotice })
}

/** Never throws. */
export async function auditRead(
  { store, reporter }: Pick<Engine<unknown>, 'store' | 'reporter'>,
  act: `${'operation' | 'message'}.read`,
  subjects: readonly string[],
  { actor, reason = NO_REASON, onNotice }: ReadOptions,
): Promise<void> {
  let cause = `the store "${store.name}" cannot write such entries`
  try {
    const contents = await store.contents?.()
    if (contents !== undefined) return await contents.audit({ act, subjects, actor, reason, detail: '{}' })
  } catch (error) {
    cause = `it could not be written${isOnceError(error) ? ` (${error.code})` : ''}. Use the primary, and a role that may insert into audit`
  }
  const message = `Stored data was read without an entry in the audit log, because ${cause}`
  if (onNotice === undefined) reporter.report('read-not-audited', message)
  else callSafely(onNotice, { answer: 'notAudited', message })
}
