/**
 * Late retry cause: one reason why a repeat can come late.
 *
 * @module
 */

/** One reason why a repeat can come late. */
export interface HorizonSource {
  /** A few words for a report, for example `retries of Stripe`. */
  readonly name: string
  /** Milliseconds. */
  readonly ms: number
  /**
   * True for a delay that can follow any resend, such as redeliveries of a queue. The horizon is the longest resend plus
   * all such delays.
   */
  readonly adds?: boolean | undefined
}
