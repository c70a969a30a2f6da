/**
 * Options: the settings that the comparisons of queues and of routes share.
 *
 * @module
 */

import type { Say } from '../report.ts'

export interface CompareOptions {
  readonly say: Say
  readonly pairs: number
  /** Items in a queue, and requests that warm a route up. */
  readonly items: number
  readonly wanted: (name: string) => boolean
}
