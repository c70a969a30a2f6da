/**
 * History: a resumed handler has to take the steps that its predecessor took.
 *
 * A step is known by its name and stored with its place. Code that was changed between two attempts, or that decides by
 * something it did not get from a step (the time, a random number, a flag), would skip a finished step or run it twice
 * under another name. It fails with STEP_CHANGED instead.
 *
 * @module
 */

import { isInDoubt } from '../../../contracts/store/effect-resolution.ts'
import type { StepRecord, StepType } from '../../../contracts/store/job.ts'
import { inOwnWords } from '../../../shared/error-name.ts'
import { OnceError } from '../../../shared/errors.ts'
import type { Delivery } from '../../effect/options.ts'

/** Most steps of one operation. */
export const STEPS_MAX = 1_000
/** Longest name of a step, characters. */
export const STEP_NAME_MAX = 100

const NAME = /^[\w.:/-]+$/

/** A step that the handler has started in this attempt. */
export interface StartedStep {
  readonly name: string
  readonly position: number
  /** The step as an earlier attempt stored it. */
  readonly stored: StepRecord | undefined
}

const NO_NAMES: ReadonlyMap<string, StepRecord> = new Map()
const NO_POSITIONS: ReadonlyMap<number, StepRecord> = new Map()

export class StepHistory {
  readonly #byName: ReadonlyMap<string, StepRecord>
  readonly #byPosition: ReadonlyMap<number, StepRecord>
  readonly #started: Set<string> = new Set()
  readonly #ordered: boolean
  /** Another handler may have stored the steps, under other names. */
  readonly isShared: boolean
  /** A call or transaction is stored or was started, so a part of the operation may be done. */
  hasBegun: boolean

  /** @param ordered - Whether places are compared too; false if steps run concurrently. */
  constructor(stored: readonly StepRecord[], ordered: boolean, isShared = false) {
    this.isShared = isShared
    this.hasBegun = stored.some(({ type }) => type !== 'memo')
    this.#ordered = ordered
    // A first attempt has none.
    this.#byName = stored.length === 0 ? NO_NAMES : new Map(stored.map((step) => [step.name, step]))
    this.#byPosition = stored.length === 0 ? NO_POSITIONS : new Map(stored.map((step) => [step.position, step]))
  }

  get lastStarted(): string | undefined {
    return [...this.#started].at(-1)
  }

  /**
   * The handler starts a step.
   *
   * @throws {TypeError} A malformed name, or one that was used before in this attempt.
   * @throws {OnceError} STEP_CHANGED.
   */
  start(name: string, type: StepType): StartedStep {
    if (typeof name !== 'string' || name.length > STEP_NAME_MAX || !NAME.test(name)) {
      throw inOwnWords(new TypeError(`a step's name takes 1 to ${STEP_NAME_MAX} letters, digits and . : / _ -`))
    }
    if (this.#started.has(name))
      throw inOwnWords(new TypeError(`two steps have the name "${name}"; each name is used once`))
    if (this.#started.size >= STEPS_MAX) throw inOwnWords(new TypeError(`an operation has at most ${STEPS_MAX} steps`))
    const position = this.#started.size
    this.#started.add(name)
    this.hasBegun ||= type !== 'memo'
    const stored = this.#byName.get(name)
    if (stored !== undefined && stored.type !== type) {
      throw changed(`step "${name}" is stored as ${stored.type}, but the code runs it as ${type}`)
    }
    const there = this.#byPosition.get(position)
    if (this.#ordered && there !== undefined && there.name !== name) {
      throw changed(`step ${position} is stored as "${there.name}", but the code runs "${name}" there`)
    }
    if (this.#ordered && stored !== undefined && stored.position !== position) {
      throw changed(`step "${name}" is stored at position ${stored.position}, but the code runs it at ${position}`)
    }
    return { name, position, stored }
  }

  /**
   * Lets a new step begin only after the handler has taken all stored ones: it could be one of them under another name.
   * A call in doubt is repeated only by the delivery that it was made with.
   *
   * @throws {OnceError} STEP_CHANGED.
   */
  async admit({ name, stored }: StartedStep, delivery?: Delivery): Promise<void> {
    const call = stored !== undefined && isInDoubt(stored.state, stored.effect?.looks) ? stored.effect : undefined
    if (call !== undefined && call.delivery !== delivery && (delivery === 'keyed' || delivery === 'at-least-once')) {
      throw changed(`step "${name}" was called with delivery ${call.delivery}, but the code has ${delivery}`)
    }
    if (stored !== undefined) return
    // Parallel branches pass their stored steps within this turn of the event loop.
    await new Promise((resolve) => setImmediate(resolve))
    const skipped = [...this.#byName.keys()].find((one) => !this.#started.has(one))
    if (skipped !== undefined) throw changed(`step "${skipped}" is stored, but the code skips it and runs "${name}"`)
  }

  /** The handler has returned. @throws {OnceError} STEP_CHANGED when it has left out a stored step. */
  end(): void {
    for (const name of this.#byName.keys()) {
      if (!this.#started.has(name)) throw changed(`step "${name}" is stored, but the code ended without it`)
    }
  }
}

function changed(what: string): OnceError {
  return new OnceError('STEP_CHANGED', `${what}; deploy the code that started it, or give it a version`)
}
