/**
 * Part rows: stores and reads the parts of a response that steps have written, as rows of output (../../domain/stored/output-rows.ts).
 *
 * @module
 */

import type { NewStep } from '../../contracts/store/job/job-store.ts'
import { type EffectPort, untilAnswered } from '../../domain/effect/step-writes.ts'
import { pagesOf } from '../../domain/stored/output-pages.ts'
import {
  contentOf,
  entryCount,
  firstIdOf,
  type Group,
  idAfter,
  lastIdOf,
  outputRow,
} from '../../domain/stored/output-rows.ts'
import type { Head } from './streamed-body.ts'

export interface StoredPart {
  /** In base64. */
  readonly body: string
  /** Set if the step has begun the response. */
  readonly head?: Head | undefined
  readonly ends?: true | undefined
}

export class PartRows {
  /** Null: the step has written, and its bytes are not stored. */
  readonly byStep: Map<string, StoredPart | null> = new Map()
  readonly #port: EffectPort
  #lastId = 0

  constructor(port: EffectPort) {
    this.#port = port
  }

  async read(): Promise<void> {
    const { store, operationId: id } = this.#port
    const pages = await untilAnswered(this.#port, () => Array.fromAsync(pagesOf(store, id)))
    for (const row of pages.flatMap(({ rows }) => rows)) {
      const { groups } = contentOf(row)
      for (const [step, part = null] of groups) this.byStep.set(String(step), part as StoredPart | null)
      this.#lastId = lastIdOf(firstIdOf(row), entryCount(groups))
    }
  }

  /** The body holds the bytes from now on. */
  take(step: string): StoredPart | null | undefined {
    const part = this.byStep.get(step)
    if (part) this.byStep.set(step, { ...part, body: '' })
    return part
  }

  /** A call may get its result from a proof after a crash. This row then shows that its bytes are missing. */
  noteBegun(step: string): void {
    this.byStep.set(step, null)
    this.#port.store.writeStep(this.#port.held.lease, this.rowOf(step, null)).catch(() => {})
  }

  /** @param partOf - Is asked again if a fail-over loses the row. @throws {OnceError} LEASE_LOST, STORE_UNAVAILABLE. */
  async store(step: string, partOf: () => StoredPart | null): Promise<void> {
    const { held, store } = this.#port
    const firstId = this.#nextId()
    const rowOf = () => this.rowOf(step, partOf(), firstId)
    held.written?.output.push(rowOf)
    await untilAnswered(this.#port, () => store.writeStep(held.lease, rowOf()))
  }

  rowOf(step: string, part: StoredPart | null, firstId: number = this.#nextId()): NewStep {
    const groups: Group[] = [part === null ? [step] : [step, part]]
    return outputRow(firstId, JSON.stringify({ groups }))
  }

  #nextId(): number {
    const firstId = idAfter(this.#lastId, Date.now())
    this.#lastId = lastIdOf(firstId, 1)
    return firstId
  }
}
