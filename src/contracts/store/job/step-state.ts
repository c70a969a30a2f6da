/**
 * Step state.
 *
 * @module
 */

/**
 * State of a stored step. Transactions and memos are stored when they are done.
 * - `intended`: an effect whose call may be on its way, or may have been lost with its owner.
 * - `done`, `refused`: it has an answer, and that is final.
 * - `unknown`: it may or may not have happened; waits for reconcile or a person.
 */
export type StepState = 'intended' | 'done' | 'refused' | 'unknown'
