/**
 * Sampler: reads the gauges of one database when an exporter asks, and has no timer of its own.
 *
 * It runs one read at a time, so a hanging database costs the application one connection, however often the exporter asks. A
 * read that fails keeps its last values, so that the alerts on them do not end because of an outage.
 *
 * @module
 */

import type { Engine } from '../../domain/operation/engine.ts'
import { detached } from '../../shared/detach-async-context.ts'
import { isOnceError } from '../../shared/errors.ts'
import { bounded } from '../../shared/waiting.ts'
import { type Reading, seconds } from './gauges.ts'
import type { Read } from './reads.ts'

/** An exporter waits this long for new values, and then gets the former ones. */
const WAIT_MS = 2_000
/** A reading that takes longer counts as failed until it ends. */
const SILENT_MS = 10_000
/** A slow read rests for one `cacheMs` for each `perMs` that it took, so that it keeps no database busy. */
const REST = { perMs: 200, maxMs: 120_000 }
const UNAVAILABLE = 'STORE_UNAVAILABLE'
/** Reported as 0 while they do not occur. */
const USUAL_CODES = [UNAVAILABLE, 'SCHEMA_MISSING']

export class Sampler {
  readonly #engine: Engine<unknown>
  readonly #cacheMs: number
  readonly #values: Map<Read, readonly Reading[]> = new Map()
  readonly #restsUntilMs: Map<Read, number> = new Map()
  #failures: ReadonlySet<string> = new Set()
  #isChecked = false
  #reading: { readonly beganMs: number; readonly waited: Promise<unknown> } | undefined
  #endedMs: number = Number.NEGATIVE_INFINITY
  #completeMs: number = performance.now()

  constructor(engine: Engine<unknown>, cacheMs: number) {
    this.#engine = engine
    this.#cacheMs = cacheMs
  }

  /** Never rejects. */
  async sample(): Promise<readonly Reading[]> {
    const beganMs = performance.now()
    // The application ends its pool after `once.close()`.
    if (beganMs - this.#endedMs >= this.#cacheMs && !this.#engine.registry.isClosing) {
      // A scrape may run inside a guarded route, whose transaction must not get these reads.
      this.#reading ??= { beganMs, waited: detached(() => bounded(this.#readAll(), WAIT_MS)) }
    }
    await this.#reading?.waited
    const nowMs = performance.now()
    const isSilent = nowMs - (this.#reading?.beganMs ?? nowMs) >= SILENT_MS
    const failures = isSilent ? new Set([UNAVAILABLE]) : this.#failures
    return [
      ...[...this.#values.values()].flat(),
      ...[...new Set([...USUAL_CODES, ...failures])].map(
        (code): Reading => ({ gauge: 'sample_failed', labels: { code }, value: Number(failures.has(code)) }),
      ),
      seconds('sample_age_seconds', {}, nowMs - this.#completeMs),
    ]
  }

  async #readAll(): Promise<void> {
    const failures = new Set<string>()
    const attempt = async (step: () => Promise<unknown>) => {
      // Each further step would wait for its own time limit.
      if (failures.has(UNAVAILABLE)) return
      await step().catch((error: unknown) => failures.add(codeOf(error)))
    }
    await attempt(async () => {
      for (const read of (await import('./reads.ts')).READS) await attempt(() => this.#read(read))
    })
    // Outdated tables may answer all reads. The check costs more than they do, so it is repeated only after a failure.
    if (!this.#isChecked) await attempt(async () => await this.#engine.store.check())
    this.#isChecked = failures.size === 0
    this.#failures = failures
    this.#endedMs = performance.now()
    if (failures.size === 0) this.#completeMs = this.#endedMs
    this.#reading = undefined
  }

  async #read(read: Read): Promise<void> {
    const beganMs = performance.now()
    if (beganMs < (this.#restsUntilMs.get(read) ?? 0)) return
    this.#values.set(read, await read(this.#engine))
    const restMs = (this.#cacheMs * (performance.now() - beganMs)) / REST.perMs
    this.#restsUntilMs.set(read, beganMs + Math.min(restMs, REST.maxMs))
  }
}

function codeOf(error: unknown): string {
  if (!isOnceError(error)) return 'UNEXPECTED'
  return error.code === 'TOO_BUSY' ? UNAVAILABLE : error.code
}
