/**
 * On a busy machine any work may count as slow. A watch then adds a warning or a statement, also to a later test. So the
 * quick run starts watches only in files that ask for them, and none outlives its file. The heavy run starts them all.
 */
import { beforeAll } from 'vitest'
import { Watchdog } from '../../src/shared/watchdog/slow-work-watchdog.ts'

const restart = Reflect.get(Watchdog.prototype, 'restart')
const started = new Set<Watchdog>()

/** Ends all watches, and decides whether new ones start. */
export function resetWatches({ mayStart }: { readonly mayStart: boolean }): void {
  for (const watch of started) watch.end()
  started.clear()
  Watchdog.prototype.restart = function (this: Watchdog) {
    if (!mayStart) return
    started.add(this)
    restart.call(this)
  }
}

/** Lets watches start in this file or `describe`. */
export function withWatches(): void {
  beforeAll(() => {
    resetWatches({ mayStart: true })
    return () => resetWatches({ mayStart: false })
  })
}

/** The error output of a command in another process, without the line about a slow database. */
export function withoutWaiting(stderr: string): string {
  return stderr.replaceAll(/^Still waiting for .*\n/gm, '')
}
