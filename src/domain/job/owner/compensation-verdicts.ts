/**
 * Compensation verdicts: gives the steps of a rejected attempt to ./uncompensated-steps.ts, and stores its verdicts.
 *
 * @module
 */

import type { StepRecord } from '../../../contracts/store/job/job-store.ts'
import { type EffectPort, writeVerdicts } from '../../effect/step-writes.ts'
import { reportLeft } from '../../effect/warnings.ts'
import { movementOf, NO_MOVEMENT } from '../../payment/direction.ts'
import { directionIn, hasAmount, moneyOf } from '../../payment/facts.ts'
import { isInDoubt } from '../../stored/call-doubt.ts'
import type { EndedStep } from '../step/finished-steps.ts'
import { type Grounds, REJECTION_POSITION } from '../step/rejection-row.ts'
import { mustNotStay } from './left-steps.ts'
import { type FinishedWorks, type Judgement, judge, judgeCompensated } from './uncompensated-steps.ts'

export class StepVerdicts {
  readonly #port: EffectPort
  readonly #cause: Grounds['cause']
  readonly #steps: readonly EndedStep[]
  readonly #works: FinishedWorks

  /**
   * @param rows - As the attempt found them. The handler may have ended before it reached them all.
   * @param works - Grows while the compensation runs.
   */
  constructor(
    port: EffectPort,
    { cause, late }: Grounds,
    ended: readonly EndedStep[],
    rows: readonly StepRecord[],
    works: FinishedWorks,
  ) {
    this.#works = works
    this.#port = port
    this.#cause = cause
    const passed = new Set(ended.filter(({ end, isRefused }) => end !== 'failed' || isRefused).map(({ name }) => name))
    const started = new Set(ended.map(({ name }) => name))
    const unreached = rows.filter(({ name, state, effect }) =>
      state === 'done' ? !passed.has(name) : !started.has(name) && isInDoubt(state, effect?.looks),
    )
    const own = unreached.filter(({ type, position }) => type !== 'memo' && position < REJECTION_POSITION)
    this.#steps = [...ended, ...own.map(unreachedStep)].map((step) => ({ ...step, isLate: late.includes(step.name) }))
  }

  /** Whether the handler or a work has called a provider for a refund, or made an undeclared call after it had read this signal. */
  mayHaveRefunded(signal: string): boolean {
    return [this.#steps, ...this.#works.values()]
      .flat()
      .some(
        ({ movement, end, unreadPayments }) =>
          movement.direction === 'refund' ||
          (movement.isUndeclared && end !== 'failed' && !unreadPayments?.has(signal)),
      )
  }

  hasRefundIn(works: readonly string[]): boolean {
    const steps = works.flatMap((name) => this.#works.get(name) ?? [])
    return steps.some(({ end, movement }) => end === 'done' && movement.direction === 'refund')
  }

  async workFinished(): Promise<void> {
    await writeVerdicts(this.#port, judgeCompensated(this.#steps, this.#works))
  }

  /** @param isCancelled - The store then lists a call without a verdict, because owners of 0.3.0 gave none. */
  async close(isCancelled: boolean): Promise<Judgement> {
    const judgement = judge(this.#cause, this.#steps, this.#works)
    const left = [...judgement.verdicts].flatMap(([name, verdict]) => (verdict === 'settled' ? [] : name))
    if (left.length > 0 || isCancelled) await writeVerdicts(this.#port, judgement.verdicts)
    if (left.length > 0) reportLeft(this.#port, left)
    return judgement
  }
}

function unreachedStep(row: StepRecord): EndedStep {
  const isCall = row.type === 'effect'
  const facts = row.effect?.facts
  const mayStay = isCall && !mustNotStay(row)
  return {
    name: row.name,
    isCall,
    end: row.state === 'done' ? 'done' : 'unsure',
    mayStay,
    money: moneyOf(facts),
    movement: isCall
      ? movementOf({ direction: directionIn(facts), hasAmount: hasAmount(facts), mayStay })
      : NO_MOVEMENT,
    isChanged: false,
    isLate: false,
    works: [],
  }
}
