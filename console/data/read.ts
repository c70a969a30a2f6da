/**
 * Read: the answer to a question, kept fresh while the tab is visible.
 *
 * The last answer stays during a failure and after the page was left, so neither an outage nor Back empties a page.
 *
 * @module
 */

import { useEffect, useState } from 'preact/hooks'
import type { Failure, Reads } from '../../tools/console/protocol.ts'
import { ask, failureOf } from './ask.ts'
import { Shared, useShared } from './shared.ts'

export interface Loaded<Answer> {
  readonly answer: Answer | undefined
  readonly failure: Failure | undefined
}

const POLL_MS = 2_000
const ANSWER_MS = 30_000
const KEPT_MAX = 50

const kept = new Map<string, unknown>()
/** The questions that a page shows now. The session is asked once, and must outlast all others. */
const open = new Set<{ readonly key: string }>()
const changes = new Shared(0)

/** Makes every open question be asked again now. */
export function refresh(): void {
  changes.set(changes.value + 1)
}

document.addEventListener('visibilitychange', () => document.hidden || refresh())

/** @param pollMs - `Infinity` for an answer that only `refresh` renews. A failure is always retried. */
export function useRead<Name extends keyof Reads>(
  name: Name,
  given: Reads[Name]['given'],
  pollMs = POLL_MS,
): Loaded<Reads[Name]['answer']> {
  const key = name + JSON.stringify(given)
  const changed = useShared(changes)
  const [last, setLast] = useState<{ readonly key: string; readonly failure?: Failure }>()
  useEffect(() => {
    const left = new AbortController()
    const reader = { key }
    open.add(reader)
    let timer: ReturnType<typeof setTimeout> | undefined
    async function poll(): Promise<void> {
      let failure: Failure | undefined
      try {
        keep(key, await ask(name, given, AbortSignal.any([left.signal, AbortSignal.timeout(ANSWER_MS)])))
      } catch (error) {
        failure = failureOf(error)
      }
      if (left.signal.aborted) return
      setLast(failure === undefined ? { key } : { key, failure })
      const isFinal = failure === undefined ? pollMs === Infinity : ['absent', 'invalid'].includes(failure.kind)
      if (!isFinal) timer = setTimeout(() => void (document.hidden || poll()), failure ? POLL_MS : pollMs)
    }
    void poll()
    return () => {
      open.delete(reader)
      left.abort()
      clearTimeout(timer)
    }
  }, [key, changed, pollMs])
  return {
    answer: kept.get(key) as Reads[Name]['answer'] | undefined,
    failure: last?.key === key ? last.failure : undefined,
  }
}

function keep(key: string, answer: unknown): void {
  kept.delete(key)
  kept.set(key, answer)
  const closed = new Set(kept.keys()).difference(new Set([...open].map((reader) => reader.key)))
  for (const oldest of [...closed].slice(0, -KEPT_MAX)) kept.delete(oldest)
}
