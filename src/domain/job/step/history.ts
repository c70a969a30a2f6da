/**
 * History: a resumed handler has to take the steps that its predecessor took.
 *
 * A step is known by its name and stored with its place. Code that was changed between two attempts, or that decides by
 * something it did not get from a step (the time, a random number, a flag), would skip a finished step or run it twice
 * under another name. It fails with STEP_CHANGED instead. Only a memo may be dropped, because it has changed nothing.
 *
 * @module
 */

import type { StepRecord, StepType } from '../../../contracts/store/job/job-store.ts'
import { WAIT_VERSION } from '../../../contracts/store/job/signal.ts'
import { inOwnWords } from '../../../shared/error-name.ts'
import { OnceError } from '../../../shared/errors.ts'
import { nextTurn } from '../../../shared/fake-timer-safe-waits.ts'
import type { Delivery } from '../../effect/options.ts'
import { OUTCOME_VERSION } from '../../operation/outcome.ts'
import { showsMoney } from '../../payment/facts.ts'
import { isInDoubt } from '../../stored/call-doubt.ts'
import { isEndOfWait } from '../../stored/wait-names.ts'
import { checkName } from '../naming/step-name.ts'
import { type Forgotten, pathOf } from './failure-rows.ts'
import { REJECTION_POSITION } from './rejection-row.ts'
import { RoundNames } from './round-names.ts'
import { TooManySteps } from './too-many-steps.ts'

/** Most steps of one handler. Its compensation may have as many again. */
export const STEPS_MAX: number = REJECTION_POSITION

/** A step that the handler has started in this attempt. */
export interface StartedStep {
  readonly name: string
  readonly position: number
  /** The step as an earlier attempt stored it. */
  stored: StepRecord | undefined
}

/** For a first attempt, which has no stored steps. */
const NONE: ReadonlyMap<never, never> = new Map<never, never>()

export class StepHistory {
  readonly #byName: ReadonlyMap<string, StepRecord> = NONE
  readonly #byPosition: ReadonlyMap<number, StepRecord> = NONE
  readonly #forgotten: ReadonlyMap<string, Forgotten> = NONE
  readonly #endsOfWaits: ReadonlyMap<string, StepRecord> = NONE
  readonly #unreached: Set<StepRecord> | undefined
  readonly #aside: ReadonlySet<StepRecord> | undefined
  readonly #started: Set<string> = new Set()
  readonly #names: RoundNames = new RoundNames()
  /** The position of the wait that began this round. */
  #roundAt: number = Number.POSITIVE_INFINITY
  /** Stored memos that the code no longer has. They keep their positions. */
  #dropped: Set<string> | undefined
  #hasNewStep = false
  /** Started, but not run, because the operation is rejected. */
  #halted: Set<string> | undefined
  /** The steps of the handler, if these are the steps of its compensation. */
  readonly #before: StepHistory | undefined
  /** Whether places are compared too; false if steps run concurrently. */
  readonly isOrdered: boolean
  /** Another handler may have stored the steps, under other names. */
  readonly isShared: boolean
  readonly lastFailureNumber: number = 0
  /** A call or transaction is stored or was started, so a part of the operation may be done. */
  hasBegun: boolean

  constructor(rows: readonly StepRecord[], isOrdered: boolean, isShared = false, before?: StepHistory) {
    this.#before = before
    this.isOrdered = isOrdered
    this.isShared = isShared
    this.hasBegun = rows.some(({ type }) => type !== 'memo')
    if (rows.length === 0) return
    const { steps, forgotten, aside, lastNumber } = pathOf(rows.filter((row) => !isEndOfWait(row)))
    this.#byName = new Map(steps.map((step) => [step.name, step]))
    const onPath = steps.filter((step) => !aside.has(step))
    this.#byPosition = new Map(onPath.map((step) => [step.position, step]))
    this.#endsOfWaits = new Map(rows.filter(isEndOfWait).map((end) => [end.name, end]))
    this.#unreached = new Set(onPath)
    this.#aside = aside
    this.#forgotten = forgotten
    this.lastFailureNumber = lastNumber
  }

  /** The name under which `start` will store a step of this name. */
  storedName(name: string): string {
    return this.#names.storedName(name)
  }

  /**
   * The handler starts a step.
   *
   * @throws {TypeError} A malformed name, or one that was used since the last wait.
   * @throws {OnceError} STEP_CHANGED.
   */
  start(given: string, type: StepType): StartedStep {
    const name = this.#takeName(given)
    this.#dropMemosBefore(this.#byName.get(name))
    const position = this.#takePosition(name)
    this.hasBegun ||= type !== 'memo'
    const stored = this.#match(name, type, position)
    if (stored === undefined) this.#hasNewStep = true
    else this.#unreached?.delete(stored)
    return { name, position, stored }
  }

  /** A wait has ended, or a compensation repeats its work. Names may now be used again. */
  nextRound(wait?: StartedStep): void {
    this.#names.nextRound()
    this.#roundAt = (wait?.stored ?? wait)?.position ?? Number.POSITIVE_INFINITY
  }

  /**
   * The handler has returned.
   *
   * @param isStrict - A step whose start was refused is left out too.
   * @throws {OnceError} STEP_CHANGED when it has left out a stored step.
   */
  end(isStrict = false): void {
    for (const [name, step] of this.#byName) {
      if (this.#dropped?.has(name) === true || this.#isAside(step)) continue
      const isLeftOut = !this.#started.has(name) || (isStrict && this.#unreached?.has(step) === true)
      if (isLeftOut) throw changed(`step "${name}" is stored, but the code ended without it`)
    }
  }

  /** Whether the step has to wait for `admit`. */
  mustAdmit({ stored }: StartedStep): boolean {
    return this.isShared || (this.isOrdered && stored === undefined && this.unreached !== undefined)
  }

  /**
   * Lets a new step begin only after the handler has taken all stored ones. It could be one of them under another name, or
   * have failed before them: they may be the handler's reaction to that failure.
   * A call in doubt is repeated only by the delivery that it was made with.
   *
   * @throws {OnceError} STEP_CHANGED.
   */
  async admit({ name, position, stored }: StartedStep, delivery?: Delivery): Promise<void> {
    if (stored !== undefined) return refuseOtherDelivery(stored, delivery)
    // Parallel branches pass their stored steps within this turn of the event loop.
    await nextTurn()
    // A lost step runs again before the steps that have built on it.
    const { fence: forgottenAt = -1n, isLost = false } = this.#forgotten.get(name) ?? {}
    // Earlier releases also forgot an unstored failure that a transaction had followed, and 0.6.0 even after a refund.
    const skipped = [...(this.#unreached ?? [])].find(
      ({ fence, state, effect }) => fence > forgottenAt || (!isLost && state === 'done' && showsMoney(effect?.facts)),
    )
    if (skipped !== undefined) throw this.#skips(name, position, skipped)
  }

  /** The step does not run, so the compensation may use its name. */
  halted({ name }: StartedStep): void {
    this.#halted ??= new Set()
    this.#halted.add(name)
  }

  get isOfCompensation(): boolean {
    return this.#before !== undefined
  }

  get hasStoredSteps(): boolean {
    return this.#byName.size > 0
  }

  get startedCount(): number {
    return this.#started.size
  }

  /** The first stored step that the handler has not taken in this attempt. */
  get unreached(): string | undefined {
    return this.#unreached?.values().next().value?.name
  }

  get lastStarted(): string | undefined {
    return [...this.#started].at(-1)
  }

  endOfWait(name: string): StepRecord | undefined {
    return (this.#before ?? this).#endsOfWaits.get(name)
  }

  /** @returns the name to store. @throws {TypeError} {OnceError} STEP_CHANGED. */
  #takeName(given: string): string {
    checkName(given, "a step's name")
    const name = this.#names.take(given)
    if (this.#started.has(name) || (this.#before !== undefined && this.#before.#hasUsed(name)))
      throw inOwnWords(new TypeError(`two steps have the name "${given}"; each name is used once between two waits`))
    // Without an order, a new first use would take the stored step, and the stored one would run again as the second.
    const former = name === given ? undefined : this.#byName.get(this.#names.formerName(given) ?? '')
    if (former !== undefined && former.position > this.#roundAt)
      throw changed(`step "${former.name}" is stored after a wait, but the code runs it before`)
    return name
  }

  /**
   * Only on the way to a stored step, because a new step could be the memo under another name. Without an order, only a wait shows
   * that the handler has started all steps before it.
   */
  #dropMemosBefore(next: StepRecord | undefined): void {
    if (next === undefined || this.#isAside(next)) return
    if (!(this.isOrdered || (next.resultVersion === WAIT_VERSION && !this.#hasNewStep))) return
    for (const step of this.#unreached ?? []) {
      if (step.position >= next.position) return
      if (step.type !== 'memo' || step.resultVersion !== OUTCOME_VERSION || this.#started.has(step.name)) continue
      this.#dropped ??= new Set()
      this.#dropped.add(step.name)
      this.#unreached?.delete(step)
    }
  }

  /** @throws {TooManySteps} */
  #takePosition(name: string): number {
    const taken = this.#started.size + (this.#dropped?.size ?? 0)
    if (taken >= STEPS_MAX) throw new TooManySteps(STEPS_MAX)
    this.#started.add(name)
    return taken + (this.#before === undefined ? 0 : REJECTION_POSITION + 1)
  }

  /** The stored step that the code runs again; undefined for a new step. @throws {OnceError} STEP_CHANGED. */
  #match(name: string, type: StepType, position: number): StepRecord | undefined {
    const stored = this.#byName.get(name)
    if (stored !== undefined && stored.type !== type) {
      throw changed(`step "${name}" is stored as ${stored.type}, but the code runs it as ${type}`)
    }
    const there = this.#byPosition.get(position)
    if (this.isOrdered && there !== undefined && there.name !== name) {
      throw changed(`step ${position} is stored as "${there.name}", but the code runs "${name}" there`)
    }
    if (this.isOrdered && stored !== undefined && stored.position !== position && !this.#isAside(stored)) {
      throw changed(`step "${name}" is stored at position ${stored.position}, but the code runs it at ${position}`)
    }
    return stored
  }

  #isAside(step: StepRecord): boolean {
    return this.#aside?.has(step) === true
  }

  #hasUsed(name: string): boolean {
    const hasRun = this.#started.has(name) && this.#halted?.has(name) !== true
    return hasRun || this.#byName.has(name) || this.#forgotten.has(name)
  }

  #skips(name: string, position: number, skipped: StepRecord): OnceError {
    if (this.isShared || skipped.position <= position) {
      return changed(`step "${skipped.name}" is stored, but the code skips it and runs "${name}"`)
    }
    const what = `step "${name}" does not run: it has no result, and the later step "${skipped.name}" is stored`
    const hint = `If "${name}" failed before, catch this error like that failure. If they run in parallel, set unordered: true.`
    return new OnceError('STEP_CHANGED', what, { hint })
  }
}

function refuseOtherDelivery({ name, state, effect }: StepRecord, delivery: Delivery | undefined): void {
  const call = isInDoubt(state, effect?.looks) ? effect : undefined
  if (call !== undefined && call.delivery !== delivery && (delivery === 'keyed' || delivery === 'at-least-once')) {
    throw changed(`step "${name}" was called with delivery ${call.delivery}, but the code has ${delivery}`)
  }
}

function changed(what: string): OnceError {
  return new OnceError('STEP_CHANGED', what)
}
