/** Collects the events of a `once`, and follows its spans. */
import { AsyncLocalStorage } from 'node:async_hooks'
import { engineOf } from '../../src/domain/operation/engine.ts'
import type { LiveOnce, OnceEvent } from '../../src/index.ts'

export interface Heard {
  /** Without warnings. */
  readonly events: readonly OnceEvent[]
  /** The events since the last call, each as `event name reason`. */
  take(): string[]
  /** The spans around the caller, the outermost first. */
  spans(): string | undefined
  /** Spans that have begun and not ended. */
  open: number
}

export function heard(once: Pick<LiveOnce<unknown>, 'subscribe'>): Heard {
  const events: OnceEvent[] = []
  const active = new AsyncLocalStorage<string>()
  let taken = 0
  const own: Heard = {
    events,
    take() {
      const fresh = events.slice(taken)
      taken = events.length
      return fresh.map(({ event, name, reason = '' }) => `${event} ${name} ${reason}`.trim())
    },
    spans: () => active.getStore(),
    open: 0,
  }
  once.subscribe((event) => event.event.startsWith('warning.') || events.push(event))
  engineOf('heard', once).reporter.events.tracer = {
    carrier: () => undefined,
    start(part, name) {
      const path = [active.getStore() ?? [], `${part} ${name}`].flat().join(' > ')
      own.open += 1
      return { run: (work) => active.run(path, work), end: () => (own.open -= 1) }
    },
  }
  return own
}
