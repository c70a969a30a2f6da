/**
 * Compensation verdicts: gives the steps of a rejected attempt to ./uncompensated-steps.ts, and stores its verdicts.
 *
 * @module
 */

import type { CompensationVerdicts } from '../../../contracts/store/effect/uncompensated-steps.ts'
import type { StepRecord } from '../../../contracts/store/job/job-store.ts'
import { isInDoubt } from '../../../contracts/store/rules/effect-resolution.ts'
import { mustNotStay } from '../../../contracts/store/rules/uncompensated-steps.ts'
import { movementOf } from '../../effect/payment-direction.ts'
import { directionIn, hasAmount, moneyOf } from '../../effect/payment-facts.ts'
import { type EffectPort, writeVerdicts } from '../../effect/step-writes.ts'
import { reportLeft } from '../../effect/warnings.ts'
import type { EndedStep } from '../step/finished-steps.ts'
import { type Grounds, REJECTION_POSITION } from '../step/rejection-row.ts'
import { type Judgement, judge, judgeCompensated } from './uncompensated-steps.ts'

export class StepVerdicts {
  readonly #port: EffectPort
  readonly #cause: Grounds['cause']
  readonly #steps: readonly EndedStep[]
  readonly #works: Map<string, readonly EndedStep[]> = new Map()
  readonly #stored: Map<string, string> = new Map()

  /** @param rows - As the attempt found them. The handler may have ended before it reached them all. */
  constructor(port: EffectPort, { cause, late }: Grounds, ended: readonly EndedStep[], rows: readonly StepRecord[]) {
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

  /** Whether the handler or a work has itself called a provider for a refund. */
  get hasRefunded(): boolean {
    return [this.#steps, ...this.#works.values()].flat().some(({ movement }) => movement.direction === 'refund')
  }

  /** A work has finished with these steps. */
  async workFinished(name: string, steps: readonly EndedStep[]): Promise<void> {
    this.#works.set(name, steps)
    await this.#store(judgeCompensated(this.#steps, this.#works))
  }

  /** @param isCancelled - The store then lists a call without a verdict, because owners of 0.3.0 gave none. */
  async close(isCancelled: boolean): Promise<Judgement> {
    const judgement = judge(this.#cause, this.#steps, this.#works)
    const left = [...judgement.verdicts].flatMap(([name, verdict]) => (verdict === 'settled' ? [] : name))
    if (left.length > 0 || isCancelled) await this.#store(judgement.verdicts)
    if (left.length > 0) reportLeft(this.#port, left)
    return judgement
  }

  async #store(verdicts: CompensationVerdicts): Promise<void> {
    const news = new Map([...verdicts].filter(([name, verdict]) => this.#stored.get(name) !== verdict))
    if (news.size > 0) await writeVerdicts(this.#port, news)
    for (const [name, verdict] of news) this.#stored.set(name, verdict)
  }
}

function unreachedStep(row: StepRecord): EndedStep {
  const isCall = row.type === 'effect'
  const facts = row.effect?.facts
  return {
    name: row.name,
    isCall,
    end: row.state === 'done' ? 'done' : 'unsure',
    mayStay: isCall && !mustNotStay(row),
    money: moneyOf(facts),
    // The name of a step that the code no longer reaches has never counted.
    movement: movementOf({ name: '', declared: directionIn(facts), hasAmount: hasAmount(facts) }),
    isChanged: false,
    isLate: false,
    works: [],
  }
}
