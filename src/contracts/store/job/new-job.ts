/**
 * A leased operation as it is first stored: by a claim, by `enqueue`, or in the place of an older job.
 *
 * @module
 */

import type { StoredFingerprint } from '../../../fingerprint/stored.ts'
import type { OperationIdentity } from '../operation/operation-store.ts'
import type { Family } from './family.ts'

export interface NewJob extends OperationIdentity {
  readonly token: string
  readonly fingerprint: StoredFingerprint
  /** Name of the defined kind; null for a bare closure, which only a caller can resume. */
  readonly kind: string | null
  /** Version of the code that starts it. */
  readonly version: number
  /** JSON text that the kind's handler gets; null for a closure. */
  readonly payload: string | null
  /** The trace context of its start, at most 600 ASCII characters. */
  readonly trace?: string | undefined
  /** Text that names the operation or message whose work starts it. */
  readonly startedBy?: string | undefined
  /** Set if work starts it. */
  readonly family?: Family | undefined
  /** Its starter has a lost window (./lost-window.ts). A store may look for that only if this is set, or in a transaction. */
  readonly mayBeInDoubt?: true | undefined
  /** For `EvidenceStore.runs`. */
  readonly retentionMs?: number | undefined
  /** Its kind has `limit.perScope`, so it stands in the line of its scope while it is due. */
  readonly hasLine?: true | undefined
  /** Its kind has `whenCancelled: 'compensate'`. A replacement brings its own value, and the new run of a refused job has none. */
  readonly compensatesEarly?: true | undefined
  /** Above 0. While it is due, claims count it as so much older. A replacement brings its own value. */
  readonly headStartMs?: number | undefined
  /** A job that it replaces is due at the latest this long after it was first stored. That time may have passed. */
  readonly delayMaxMs?: number | undefined
  /** From `OperationStore.withSavepointToken`. */
  readonly savepointToken?: unknown
}
