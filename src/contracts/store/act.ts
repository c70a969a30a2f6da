/**
 * An act of an operator, for the audit log. The store writes it in the transaction of the act.
 *
 * @module
 */

export interface Act {
  readonly actor: string
  readonly reason: string
}
