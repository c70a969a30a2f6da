/**
 * Suspend for wait: the end of an attempt whose job waits. The handler sees it only as the reason of `op.signal`.
 *
 * @module
 */

import type { NewStep, Release } from '../../../contracts/store/job/job-store.ts'
import type { Wait } from '../../../contracts/store/job/signal.ts'
import type { EventFacts } from '../../../shared/events/event.ts'
import { storedWait } from '../../stored/wait-names.ts'

/** Otherwise one failure before the wait would list the job as failing for days. */
const FRESH = { failures: 0, excused: { attempts: 0, waitedMs: null } }

/** A look of `op.waitUntil` that has not ended the wait. */
interface Looked {
  /** The time until the time-out. */
  readonly leftMs: number
  /** It was not the first. */
  readonly repeats: boolean
  readonly awaits: string | undefined
}

export class Waiting extends Error {
  readonly wait: Wait
  readonly dueInMs: number
  /** The memo of a new wait, which the release carries. */
  deadline: NewStep | undefined
  readonly #look: Looked | undefined

  constructor(wait: Wait, dueInMs: number, look?: Looked) {
    super(waitWords(wait, look?.awaits))
    this.#look = look
    this.name = 'Waiting'
    this.wait = wait
    this.dueInMs = dueInMs
  }

  get facts(): EventFacts {
    return { reason: this.wait.for, waitsFor: this.wait.name, untilMs: Date.now() + this.dueInMs }
  }

  get release(): Release {
    const { message: reason, dueInMs, wait } = this
    const { leftMs = dueInMs, repeats } = this.#look ?? {}
    const told = { reason, detail: `${reason} (${leftMs} ms)`, waitsFor: storedWait(wait), ...(repeats && { repeats }) }
    return { state: 'processing', dueInMs, failed: false, count: FRESH, ...told }
  }
}

/** Reads the `detail` of a release. */
export function waitIn(detail: string | null): { readonly words: string; readonly ms: number } | undefined {
  const [, words, ms] = /^((?:waits for the signal|waits in|sleeps in) ".*) \((\d+) ms\)$/.exec(detail ?? '') ?? []
  return words === undefined ? undefined : { words, ms: Number(ms) }
}

export function waitWords(wait: Wait, awaits = 'its condition'): string {
  if (wait.looks === true) return `waits in "${wait.name}" for ${awaits}`
  return wait.for === 'signal' ? `waits for the signal "${wait.name}"` : `sleeps in "${wait.name}"`
}
