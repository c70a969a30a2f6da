/**
 * Abandoned requests: warns about half-done requests that only a retry of their caller continues.
 *
 * The inspector reads every unfinished row, so checks are rare, and an idle process makes none after its start.
 *
 * @module
 */

import type { Engine } from '../../domain/operation/engine.ts'
import { mayCheckInBackground } from '../../shared/background-checks-allowed.ts'
import { LIST } from '../../shared/cli-command.ts'
import { detached } from '../../shared/detach-async-context.ts'

const AFTER_START_MS = 1_000
/** The caller of a younger request is probably about to retry. */
const ABANDONED_MS = 10_000
/** Finds the requests of another process that has died and was not replaced. */
const AFTER_REQUEST_MS = 300_000

/** The delays of the planned checks, which all routes share. */
const planned = new WeakMap<object, Set<number>>()

export class Abandoned {
  readonly #engine: Engine<unknown>
  /** undefined: this process makes no checks. */
  readonly #planned: Set<number> | undefined

  constructor(engine: Engine<unknown>, leaseMs: number) {
    this.#engine = engine
    if (!engine.reporter.isHeard || !mayCheckInBackground()) return
    this.#planned = planned.get(engine) ?? new Set()
    planned.set(engine, this.#planned)
    this.#plan(AFTER_START_MS)
    // The request of a killed process looks alive until its lease ends.
    this.#plan(AFTER_START_MS + Math.max(leaseMs, ABANDONED_MS))
  }

  requestStarts(): void {
    this.#plan(AFTER_REQUEST_MS)
  }

  requestFailed(): void {
    this.#plan(3 * ABANDONED_MS)
  }

  #plan(afterMs: number): void {
    if (this.#planned === undefined || this.#planned.has(afterMs)) return
    this.#planned.add(afterMs)
    detached(() => setTimeout(() => this.#check(afterMs), afterMs).unref())
  }

  #check(afterMs: number): void {
    this.#planned?.delete(afterMs)
    // Requests report a store that is unavailable.
    if (!this.#engine.runs.isStopping) reportAbandoned(this.#engine, ABANDONED_MS).catch(() => {})
  }
}

export async function reportAbandoned({ store, reporter }: Engine<unknown>, stillMs: number): Promise<void> {
  const groups = await (await store.inspector?.())?.standstills('operations', { limit: 1, stillMs })
  const group = groups?.find(({ state, oldestMs }) => state === 'needs-caller' && oldestMs >= stillMs)
  if (group === undefined) return
  const { count, first } = group
  const cause = `Half-done requests wait for their caller to retry with the same key: ${count} (oldest: operation ${first.id})`
  const next = `${LIST} shows how to finish them. With the route's option finish, a job finishes future ones`
  // A further line needs another oldest request, or ten times as many.
  reporter.report('needs-caller', `${cause}. ${next}`, `${first.id} ${String(count).length}`)
}
