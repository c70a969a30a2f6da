/**
 * Output writer: decides which values of `op.emit` are stored, and which are taken back. Only a job that has emitted has one.
 *
 * A step's values stay if its result is stored. The handler runs from the top in each attempt, so its own values are compared with the
 * stored ones: equal ones are skipped, and otherwise all are taken back and stored anew.
 *
 * @module
 */

import type { StepRecord } from '../../../contracts/store/job/job-store.ts'
import { hash } from '../../../shared/crypto.ts'
import type { EffectPort } from '../../effect/step-writes.ts'
import type { HeldLease } from '../../lease/lease.ts'
import type { StepOutput, StepTry } from '../../lease/step-output.ts'
import {
  contentOf,
  entryCount,
  firstIdOf,
  isOutput,
  LATEST_LENGTH_MAX,
  lastIdOf,
  type OutputTotals,
} from '../../stored/output-rows.ts'
import { LogWriter } from './log-writer.ts'
import { isWorthMerging, mergeRows } from './merge.ts'

/** Of one job, with the values that it has taken back. */
const OUTPUT_BYTES_MAX = 16_777_216

const NO_VALUES: OutputTotals['handler'] = [0, '']

export function writerOf(port: EffectPort): OutputWriter {
  return (port.held.output as OutputWriter | undefined) ?? port.held.openOutput(new OutputWriter(port, []))
}

/** Call it before each run of a job's handler. @param rows - The stored steps, with the last row of output. */
export function resumeOutput(port: EffectPort, rows: readonly StepRecord[]): void {
  if (port.held.output === undefined && rows.some(isOutput)) port.held.openOutput(new OutputWriter(port, rows))
  if (port.held.output instanceof OutputWriter) port.held.output.handlerBegins()
}

/** Followers get all output before the outcome, and before a wait. @throws {OnceError} LEASE_LOST, STORE_UNAVAILABLE. */
export async function storeOutput({ output }: HeldLease, hasOutcome: boolean): Promise<void> {
  if (!(output instanceof OutputWriter)) return
  if (hasOutcome) output.compareHandler()
  output.close()
  await output.flush()
}

/** Call it after the outcome is stored. Never rejects, because unmerged rows only take more space. */
export async function mergeOutput({ output }: HeldLease): Promise<void> {
  if (output instanceof OutputWriter) await output.merge().catch(() => {})
}

/** An aborted step may end after its attempt, when the pool may be closed. The next owner takes its values back. */
export function closeOutput({ output }: HeldLease): void {
  if (output instanceof OutputWriter) output.close()
}

export class OutputWriter implements StepOutput {
  readonly #port: EffectPort
  readonly #log: LogWriter
  /** As `open` of the totals. */
  readonly #open: Map<string, boolean>
  /** The steps whose last entry is a reset of this owner. */
  readonly #reset: Set<string> = new Set()
  #handler: OutputTotals['handler']
  /** The handler's values in this run, until they are as many as the stored ones. */
  #replayed: string[] | undefined
  #latest: OutputTotals['latest']
  #bytes: number
  #isFull: true | undefined

  constructor(port: EffectPort, rows: readonly StepRecord[]) {
    const last = rows.find(isOutput)
    const { groups = [], totals } = last === undefined ? {} : contentOf(last)
    const lastId = last === undefined ? 0 : lastIdOf(firstIdOf(last), entryCount(groups))
    this.#port = port
    this.#log = new LogWriter(port, lastId, totals?.rows ?? 0, () => this.#totals)
    this.#open = new Map(totals?.open)
    this.#handler = totals?.handler ?? NO_VALUES
    this.#latest = totals?.latest
    this.#bytes = totals?.bytes ?? 0
    this.#isFull = totals?.isFull
    for (const [step, hasReturned] of this.#open) {
      if (hasReturned && rows.some(({ name, state }) => name === step && state === 'done')) this.#open.delete(step)
      else this.#takeBack(step)
    }
  }

  get #totals(): Omit<OutputTotals, 'rows'> {
    return {
      bytes: this.#bytes,
      handler: this.#handler,
      open: [...this.#open],
      latest: this.#latest,
      isFull: this.#isFull,
    }
  }

  /** @param value - JSON text. */
  emitInStep({ step }: StepTry, value: string): void {
    if (!this.#fits(value)) return
    if (!this.#open.has(step)) {
      this.#open.set(step, false)
      // A follower may have values of an earlier look, or of rows that a fail-over has lost.
      if (!this.#reset.delete(step)) this.#add(step)
    }
    this.#add(step, value)
  }

  emitInHandler(value: string): void {
    if (this.#replayed !== undefined) {
      if (this.#replayed.push(value) === this.#handler[0]) this.compareHandler()
    } else if (this.#fits(value)) {
      this.#handler = [this.#handler[0] + 1, digestAfter(this.#handler[1], value)]
      this.#add(null, value)
    }
  }

  handlerBegins(): void {
    this.#replayed = this.#handler[0] === 0 ? undefined : []
  }

  /** Also call it when the handler has ended for good, because it may have emitted fewer values than before. */
  compareHandler(): void {
    const values = this.#replayed
    this.#replayed = undefined
    if (values === undefined || values.reduce(digestAfter, '') === this.#handler[1]) return
    this.#handler = NO_VALUES
    this.#add(null)
    for (const value of values) this.emitInHandler(value)
  }

  /** @throws {OnceError} LEASE_LOST, STORE_UNAVAILABLE. */
  flush(): Promise<void> {
    return this.#log.flush()
  }

  close(): void {
    this.#log.close()
  }

  async merge(): Promise<void> {
    if (isWorthMerging(this.#log.rows, this.#bytes)) await mergeRows(this.#port)
  }

  begins({ step }: StepTry): void {
    this.#takeBack(step)
  }

  settled({ step, isOver }: StepTry, hasReturned: boolean): void {
    if (isOver || !this.#open.has(step)) return
    if (!hasReturned) return this.#takeBack(step)
    this.#open.set(step, true)
    this.#log.changed()
  }

  store(step: string): Promise<void> | undefined {
    return this.#open.has(step) ? this.flush() : undefined
  }

  ended(step: string, error?: unknown): void {
    if (error === undefined && this.#open.get(step) === true) this.#open.delete(step)
    else this.#takeBack(step)
  }

  #takeBack(step: string): void {
    if (!this.#open.delete(step)) return
    this.#reset.add(step)
    this.#add(step)
  }

  /** @param value - Absent for a reset. */
  #add(step: string | null, value?: string): void {
    if (value !== undefined) this.#latest = [step, value.slice(0, LATEST_LENGTH_MAX)]
    else if (this.#latest?.[0] === step) this.#latest = undefined
    this.#log.add(step, value)
  }

  /** An error would waste the call that is emitting. */
  #fits(value: string): boolean {
    if (this.#isFull === true) return false
    this.#bytes += Buffer.byteLength(value)
    if (this.#bytes <= OUTPUT_BYTES_MAX) return true
    this.#isFull = true
    this.#log.changed()
    return false
  }
}

function digestAfter(digest: string, value: string): string {
  return hash('sha256', `${digest} ${value}`, 'base64url').slice(0, 22)
}
