/**
 * The time that the clocks of a zone show, for the ends of a period.
 *
 * @module
 */

import type { Zone } from './zone.ts'

/** The inverse of `zone`. The second step corrects the first near a change of the offset. */
export function clockOf(zone: Zone, atMs: number): number {
  const nearMs = atMs + (atMs - zone(atMs))
  return nearMs + (atMs - zone(nearMs))
}
