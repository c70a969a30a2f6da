/**
 * Pause and limit interface: the control of a kind, as the calls of its jobs see it.
 *
 * @module
 */

export interface CallGate {
  readonly kind: string
  /** As in `KindControls`. */
  isPaused(claimedMs?: number): Promise<boolean>
  /** The time between two turns of its rate; 0 without one. */
  readonly everyMs: number
  /** Uses up the next turn. Never rejects. */
  takeTurn(): Promise<void>
  /** The error that gives the job back without a failure. */
  paused(): Error
  /**
   * Never rejects.
   *
   * @param call - Its name and status, for `list`.
   * @param isOfOneScope - It must not hold back a whole kind.
   */
  holdBack(forMs: number, call: string, isOfOneScope: boolean): Promise<void>
}
