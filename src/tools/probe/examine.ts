/**
 * Examine: plays one fault, and rules out the innocent explanations before it calls the result a failure.
 *
 * @module
 */

import { type Advice, adviceFor, DIED, said } from './advice.ts'
import { differingMember } from './answers.ts'
import { refuseTraffic, sample, worked } from './baseline.ts'
import type { Play } from './faults.ts'
import { type Cause, causeOf, type Evidence } from './judge.ts'
import { asksTooMuch } from './patience.ts'
import { hasPlaceholder, newIds } from './request.ts'
import { type Attempt, invitesRetry, succeeded } from './send.ts'
import { moved, type Scene, Trial } from './trial.ts'

export interface Finding extends Advice {
  /** One for each count. */
  readonly effects: readonly number[]
  readonly answers: readonly Attempt['status'][]
}

interface Round {
  readonly trial: Trial
  readonly evidence: Evidence
  readonly cause: Cause | undefined
}

/** How the service recognises a repeat: by the header that the probe adds, by the request's content, or not at all. */
type Recognition = 'key' | 'content' | 'none'

const WATCH_MS = { min: 1_000, max: 3_000 }
const CONFIRMATIONS_MAX = 2

export class Examiner {
  /** Why no further test can run, if that is so. */
  ended: string | undefined
  readonly #scene: Scene
  readonly #unit: readonly number[]
  readonly #outcome: readonly string[]
  #recognition: Recognition | undefined
  #watchedMs = 0

  /** `unit` is the change of the counts by one request, `outcome` the members that every success must repeat. */
  constructor(scene: Scene, unit: readonly number[], outcome: readonly string[]) {
    this.#scene = scene
    this.#unit = unit
    this.#outcome = outcome
  }

  /** Undefined if the fault found no place. With `only`, the fault is played on that operation instead of a new one. */
  async examine(play: Play, only?: Trial): Promise<Finding | undefined> {
    const startedAt = performance.now()
    const round = await this.#play(play, only)
    if (round === undefined) return undefined
    const { trial, evidence } = round
    const advice = isExcess(round) ? await this.#confirmed(round, play, startedAt) : await this.#advise(round)
    if (evidence.unresolved?.status === 'refused') this.ended = 'The service is down. Start it again'
    return { ...advice, effects: evidence.effects, answers: trial.attempts.map(({ status }) => status) }
  }

  async #play(play: Play, only?: Trial): Promise<Round | undefined> {
    const trial = only ?? (await Trial.begin(this.#scene))
    const played = await play(trial)
    if (played === undefined) return undefined
    // A dropped answer has its text, and is the one that the repeat must match.
    const successes = trial.attempts.filter(
      (one) => succeeded(one) || (played.fault === 'dropped' && one.status === 'lost'),
    )
    const outcomes = successes.filter(
      ({ status }) => status !== 202 || (successes[0]?.status === 202 && this.#scene.lagMs > 0),
    )
    const ran = played.other?.ran === true ? 1 : 0
    const evidence: Evidence = {
      ...played,
      effects: this.#unit.map((unit, index) => Number(((played.change[index] ?? 0) / unit + ran).toFixed(2)) + 0),
      unresolved: trial.unresolved[0]?.last,
      differing: differingMember(
        outcomes.map(({ text }) => text),
        this.#outcome,
      ),
      repeatsRun: this.#recognition === 'none',
    }
    if (played.fault === 'repeat' && successes.length > 1) this.#scene.replays = true
    return { trial, evidence, cause: causeOf(evidence) }
  }

  /**
   * Another writer could have moved the count. If it hits two trials in a row, it also writes while the probe watches for
   * as long as both took.
   */
  async #confirmed(round: Round, play: Play, startedAt: number): Promise<Advice> {
    const isOwn = this.#scene.counts.every(hasPlaceholder)
    let seen = isOwn || this.#recognition === 'none' || round.evidence.unresolved !== undefined
    for (let tries = 0; !seen && tries < CONFIRMATIONS_MAX; tries += 1) {
      const again = await this.#play(play)
      // A trial without any effect, for example from an empty account, contradicts nothing.
      seen = again === undefined || isExcess(again) || !moved(again.evidence.change)
    }
    const watchMs = Math.min(Math.max(performance.now() - startedAt, WATCH_MS.min), WATCH_MS.max)
    if (!isOwn && watchMs > 2 * this.#watchedMs) {
      await refuseTraffic(this.#scene, watchMs)
      this.#watchedMs = watchMs
    }
    if (!seen) {
      return said(
        'note',
        "The count moved too far once, but not in two more tries. That is a rare race or another writer: count only the probe's rows, with {id} in --data and --count.",
      )
    }
    if (round.evidence.fault === 'repeat') this.#recognition = 'none'
    return this.#advise(round)
  }

  async #advise(round: Round): Promise<Advice> {
    const { trial, evidence, cause } = round
    const { unresolved, effects } = evidence
    if (cause === undefined) return passed(trial)
    const advice = adviceFor(cause, evidence, trial.unresolved[0]?.waitedMs ?? 0)
    if (cause === 'other-answer') return (await this.#clientsChooseKeys()) ? advice : passed(trial)
    if (cause === 'other-ran' || cause === 'other-ignored') return this.#aboutOtherBody(advice, cause)
    if (advice.verdict !== 'STUCK' && advice.verdict !== 'LOST') return advice
    if (unresolved !== undefined && asksTooMuch(unresolved, this.#scene.waitMs)) {
      const seconds = Math.ceil((unresolved.retryAfterMs ?? 0) / 1_000)
      return said(
        'not run',
        `The service asks for ${seconds} s before the next repeat. To wait for it, add --wait ${seconds + 5}.`,
      )
    }
    this.#scene.wasStuck ||= unresolved !== undefined
    return cause !== 'no-answer' && effects.every((effect) => effect === 1)
      ? advice
      : this.#unlessAllFail(advice, round)
  }

  /** If a new operation fails too, the key is not the reason. */
  async #unlessAllFail(advice: Advice, { evidence, cause }: Round): Promise<Advice> {
    const fresh = await sample(this.#scene)
    if (worked(fresh)) return advice
    const { status } = fresh.answer
    this.ended = `A new request no longer works either (${succeeded(fresh.answer) ? 'no effect' : status}). Restart the service, or refill its test data`
    if (cause === 'no-answer') return advice
    const wasCut = evidence.fault === 'cut' || evidence.fault === 'cut-after'
    const isRefusal = status === 409 || status === 429 || !(succeeded(fresh.answer) || invitesRetry(fresh.answer))
    if (!wasCut || isRefusal) return said('not run', `${this.ended}.`)
    if (status === 'refused') return adviceFor('died', evidence, 0)
    return said(
      'down',
      'Since its database connection was cut, the service makes no effect for any request, so the repeat could not be judged: let it and its workers connect again after an error.',
    )
  }

  async #aboutOtherBody(advice: Advice, cause: Cause): Promise<Advice> {
    if (this.#scene.template.other !== undefined || (await this.#clientsChooseKeys())) return advice
    if (this.#recognition === 'none') return said('not run', 'This test needs a service that recognises a repeat.')
    const seen = cause === 'other-ran' ? 'made a second effect' : 'got a success and made no effect'
    return said(
      'note',
      `Another body with the same id ${seen}. That is fine if an id never comes with two bodies, as in webhooks; to demand a refusal, name the id with --key.`,
    )
  }

  /** Only such a service owes a repeat the first answer, and another body a refusal. */
  async #clientsChooseKeys(): Promise<boolean> {
    if (this.#scene.template.declaresKey) return true
    this.#recognition ??= await this.#recognise()
    return this.#recognition === 'key'
  }

  async #recognise(): Promise<Recognition> {
    const scene = this.#scene
    const { ids } = (await sample(scene)).trial
    const runs = async (variant: typeof ids): Promise<boolean> =>
      moved((await sample(scene, variant, scene.lagMs * 2)).change)
    if (await runs(ids)) return 'none'
    if (scene.template.keyHeader === undefined) return 'content'
    return (await runs({ ...ids, key: newIds().key })) || !(await runs({ ...newIds(), key: ids.key }))
      ? 'key'
      : 'content'
  }
}

/** Below zero: another writer has moved the count the other way. */
const isExcess = ({ evidence }: Round): boolean => evidence.effects.some((effect) => effect > 1 || effect < 0)

function passed({ attempts }: Trial): Advice {
  if (!attempts.some(({ status }) => status === 'refused')) return { verdict: 'ok' }
  return {
    ...said('down', `The service died and was started again; its other requests die with it: ${DIED}.`),
    verdict: 'ok',
  }
}
