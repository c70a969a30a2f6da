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
