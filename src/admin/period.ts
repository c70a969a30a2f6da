/**
 * Period: a span of time that an operator asks about.
 *
 * @module
 */

import { describe } from '../shared/options.ts'

/** From `fromMs` up to, but without, `toMs`. Both are milliseconds since 1970, and are compared with the store's time. */
export interface Period {
  readonly fromMs: number
  readonly toMs: number
}

/** The end of the year 9999, which every store can hold. */
export const INSTANT_MAX_MS = 253_402_300_799_999

/** A missing end leaves the period open on that side. */
export function periodOf(
  where: string,
  { fromMs = 0, toMs = INSTANT_MAX_MS }: { readonly fromMs?: number | undefined; readonly toMs?: number | undefined },
): Period {
  for (const [name, value] of Object.entries({ fromMs, toMs })) {
    if (!Number.isSafeInteger(value) || value < 0 || value > INSTANT_MAX_MS) {
      throw new TypeError(`${where} ${name} takes milliseconds since 1970, as from Date.now(), got ${describe(value)}`)
    }
  }
  if (fromMs >= toMs) throw new TypeError(`${where}: the period must end after it begins`)
  return { fromMs, toMs }
}
