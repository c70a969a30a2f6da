/**
 * An act of an operator, for the audit log. The store writes it in the transaction of the act.
 *
 * @module
 */

export interface Act {
  /** The person who acts; stored in the audit log. */
  readonly actor: string
  /** The reason for the act; stored in the audit log. */
  readonly reason: string
}

/** An act whose subject may be a part of an operation: a call, or an earlier act. */
export interface PartAct extends Act {
  /** @internal `ifVersion`, and its operation. */
  readonly seen?: { readonly id: string; readonly version: string } | undefined
}

/** An act on one operation. */
export interface VersionedAct extends Act {
  /** The `version` that `once.admin.show` returned. If the operation has changed since, nothing is done. */
  readonly ifVersion?: string | undefined
}

/** The act that brings a proof about an effect. */
export interface ProofAct extends VersionedAct {
  /** Set if a person acts: milliseconds until the job is due. */
  readonly delayMs?: number | undefined
  /**
   * If set, the proof still has to be checked. The verdict `store` then writes this text and the proof's result, and leaves the
   * effect in doubt, so that no release builds on it unchecked.
   */
  readonly evidence?: string | undefined
  /** @internal The evidence that the verdict `store` writes for a proof that counts at once. */
  readonly note?: string | undefined
}
