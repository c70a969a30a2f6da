/**
 * Suspend for wait: the end of an attempt whose job waits. The handler sees it only as the reason of `op.signal`.
 *
 * @module
 */

import type { Release } from '../../../contracts/store/job/job-store.ts'
import type { Wait } from '../../../contracts/store/job/signal.ts'
import { endName } from '../../../contracts/store/rules/wait-names.ts'
import type { EventFacts } from '../../../shared/events/event.ts'

/** Otherwise one failure before the wait would list the job as failing for days. */
const FRESH = { failures: 0, excused: { attempts: 0, waitedMs: null } }

export class Waiting extends Error {
  readonly wait: Wait
  readonly dueInMs: number

  constructor(wait: Wait, dueInMs: number) {
    super(waitWords(wait))
    this.name = 'Waiting'
    this.wait = wait
    this.dueInMs = dueInMs
  }

  get facts(): EventFacts {
    return { reason: this.wait.for, waitsFor: this.wait.name, untilMs: Date.now() + this.dueInMs }
  }

  get release(): Release {
    const { message: reason, dueInMs, wait } = this
    const detail = `${reason} (${dueInMs} ms)`
    return { state: 'processing', dueInMs, failed: false, reason, detail, count: FRESH, waitsFor: endName(wait) }
  }
}

/** Reads the `detail` of a release. */
export function waitIn(detail: string | null): { readonly words: string; readonly ms: number } | undefined {
  const [, words, ms] = /^((?:waits for the signal|sleeps in) ".*") \((\d+) ms\)$/.exec(detail ?? '') ?? []
  return words === undefined ? undefined : { words, ms: Number(ms) }
}

export function waitWords(wait: Wait): string {
  return wait.for === 'signal' ? `waits for the signal "${wait.name}"` : `sleeps in "${wait.name}"`
}
