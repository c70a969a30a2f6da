/**
 * Rejected: a stable business "no". It is an outcome: stored, and replayed to every retry (R13).
 *
 * @module
 */

const BRAND = Symbol.for('effectively-once.Rejected')

/** A final refusal, made by `rejected(...)`. Return it from `work`. */
export class Rejected<R> {
  readonly rejection: R
  /** Exists only in the type, to separate it from plain data that has a `rejection`. */
  declare readonly '~rejected'?: never

  constructor(rejection: R) {
    this.rejection = rejection
    Object.defineProperty(this, BRAND, { value: true })
  }

  /** True for values of another installed copy of the package as well. */
  static [Symbol.hasInstance](value: unknown): boolean {
    return typeof value === 'object' && value !== null && BRAND in value
  }
}

/** The members of the union `T` that are made by `rejected()`. */
export type RejectedIn<T> = T extends unknown
  ? string extends keyof T
    ? never
    : '~rejected' extends keyof T
      ? T
      : never
  : never

/**
 * Refuses the work for a reason that a retry cannot change. The writes and messages of `work` are rolled back; the
 * rejection is stored and returned to every retry.
 *
 * @param rejection - Plain JSON data, for example `{ code: 'CREDIT_LIMIT' }`.
 * @example
 * const outcome = await once.transaction({ scope: 'orders', key, payload: order }, async ({ tx }) => {
 *   if (order.amount > limit) return rejected({ code: 'CREDIT_LIMIT' })
 *   await tx.query('insert into orders (customer, amount) values ($1, $2)', [order.customer, order.amount])
 *   return { accepted: true }
 * })
 * if (outcome.state === 'rejected') console.log(outcome.rejection.code)
 */
export function rejected<const R>(rejection: R): Rejected<R> {
  return new Rejected(rejection)
}
