/**
 * The option `purge` of createOnce. The core loads it, and not the options of `once.admin.purge`.
 *
 * @module
 */

import { describe, integerOption, refuseUnknownOptions } from '../../shared/options.ts'
import { type Duration, millisecondsOf } from '../../shared/time-values.ts'

export interface AutoPurgeOptions {
  /** As for `once.admin.purge`. */
  readonly historyMs?: number | Duration | undefined
}

export interface AutoPurgeSettings {
  readonly historyMs?: number | undefined
}

export const HISTORY_MS_MAX: number = 3_650 * 86_400_000

export function checkedPurge(given: AutoPurgeOptions): AutoPurgeSettings {
  if (typeof given !== 'object' || given === null) {
    throw new TypeError(`createOnce: purge takes true, false or { historyMs }, got ${describe(given)}`)
  }
  refuseUnknownOptions('purge of createOnce', given, ['historyMs'])
  if (given.historyMs === undefined) return {}
  return {
    historyMs: integerOption('purge.historyMs', millisecondsOf('purge.historyMs', given.historyMs), {
      min: 0,
      max: HISTORY_MS_MAX,
      default: 0,
    }),
  }
}
