/**
 * Reporting repeats: the flows report each repeat here. ./counter.ts is loaded after the first one, and no caller waits for that.
 *
 * @module
 */

import { isUnderTest } from '../../shared/background-checks-allowed.ts'
import type { ErrorCode } from '../../shared/errors.ts'
import { Lazy } from '../../shared/lazy.ts'
import type { Repeat, RepeatEvent, RepeatHost, RepeatPart } from './repeat.ts'

export interface Repeats {
  /** @param ending - A code that no repeat causes is ignored, and so is undefined. */
  add(id: string, part: RepeatPart, ending: RepeatEvent | ErrorCode | undefined, consumer?: string): void
  /** Writes everything now. */
  flush(): Promise<unknown>
}

const EARLY_MAX = 10_000

export function repeatsOf(host: RepeatHost): Repeats {
  const early: Repeat[] = []
  const counter = new Lazy(async () => new (await import('./counter.ts')).RepeatCounter(host, early))
  const flush = async () => early[0] && (await counter.get()).flush(true)
  host.registry.onClose(flush)
  return {
    flush,
    add(id, part, ending, name = '') {
      if (!ending || !host.store.repeats) return
      const repeat: Repeat = [id, part, ending, name, performance.now()]
      if (counter.value) counter.value.add(repeat)
      // Jest fails a run in which a file is loaded after its last test.
      else if (early.length < EARLY_MAX && early.push(repeat) && !isUnderTest()) counter.get().catch(() => {})
    },
  }
}
