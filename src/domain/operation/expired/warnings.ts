/**
 * The warnings and errors about expired keys. They name an operation by its id, never by its key.
 *
 * @module
 */

import type { Attempt } from '../../../contracts/store/operation/operation-store.ts'
import { commandOf, LIST } from '../../../shared/cli-command.ts'
import { withReason } from '../../../shared/error-subtype.ts'
import { OnceError } from '../../../shared/errors.ts'
import { duration } from '../../../shared/format-duration.ts'
import type { ExpirySettings } from '../../retention/late-repeat-options.ts'
import type { Engine } from '../engine.ts'
import { factsOf, named } from '../warning-subject.ts'

/** An attempt whose key is older than its retention. */
export interface Expired<Tx> {
  readonly engine: Engine<Tx>
  readonly attempt: Attempt
  readonly settings: ExpirySettings
  readonly ageMs: number
}

export function reportApplied<Tx>(expired: Expired<Tx>, kind: string | null): void {
  const what = `${named({ id: expired.attempt.id, kind })} was accepted as new, but may be a repeat`
  const next = "Raise retentionMs, or set whenExpired: 'keep' to hold such keys back"
  expired.engine.reporter.failed(
    'expired-applied',
    `${what}: ${causeOf(expired)}. ${next}`,
    kind ?? '',
    factsOf({ id: expired.attempt.id, kind }),
  )
}

export function reportKept<Tx>(expired: Expired<Tx>, id: string, kind: string | null): void {
  const what = `${named({ id, kind })} is parked as expired: ${causeOf(expired)}`
  const next = `If it is not a repeat, run ${commandOf(`redrive ${id}`)}. ${LIST} shows all that are parked`
  expired.engine.reporter.failed('expired-kept', `${what}. ${next}`, kind ?? '', factsOf({ id, kind }))
}

export function refusal<Tx>(expired: Expired<Tx>): OnceError {
  return new OnceError('KEY_EXPIRED', `The operation may be a repeat: ${causeOf(expired)}`)
}

export function keptError<Tx>(expired: Expired<Tx>, id: string): OnceError {
  const hint = `If it is not a repeat, run ${commandOf(`redrive ${id}`)} and retry with the same key.`
  const message = `The operation is parked as expired: ${causeOf(expired)}`
  return withReason('kept', new OnceError('KEY_EXPIRED', message, { hint }))
}

function causeOf<Tx>({ ageMs, settings }: Expired<Tx>): string {
  return `its key has no record and is ${duration(Math.round(ageMs))} old, while retentionMs is ${duration(settings.retentionMs)}`
}
