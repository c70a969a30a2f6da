/**
 * Examine: plays one fault, and rules out the innocent explanations before it calls the result a failure.
 *
 * @module
 */

import { type Advice, adviceFor, asNote, isFailure, isPass, NO_FAILURE } from './advice.ts'
import { differingMember, outcomeMembers } from './answers.ts'
import { type Baseline, refuseTraffic, type Sample, sample, worked } from './baseline.ts'
import { membersOf, named } from './body.ts'
import { isCut, isInterrupted, type Play, type Played } from './faults.ts'
import { type Cause, causeOf, type Evidence } from './judge.ts'
import { type Recognition, recognitionOf } from './recognition.ts'
import { hasPlaceholder } from './request.ts'
import { asksTooMuch, isBusy } from './retry-policy.ts'
import { type Attempt, invitesRetry, isFinalRefusal, isOutage, succeeded } from './send.ts'
import { moved, type Scene, TRIES_MAX, Trial } from './trial.ts'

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

const WATCH_MS = { min: 1_000, max: 10_000 }
const CONFIRMATIONS_MAX = 2

export class Examiner {
  /** Why no further test can run, if that is so. */
  ended: string | undefined
  readonly #scene: Scene
  /** Its change of the counts is one effect. */
  readonly #first: Sample
  /** The members that every success must repeat. */
  readonly #outcome: readonly string[]
  #recognition: Recognition | undefined
  #repeatPassed = false
  #watchedMs = 0

  constructor(scene: Scene, { first, second }: Baseline) {
    const answerOf = ({ answer, trial }: Sample) => ({ text: answer.text, ids: trial.ids })
    this.#scene = scene
    this.#first = first
    this.#outcome = second === undefined ? [] : outcomeMembers(answerOf(first), answerOf(second))
  }

  /** A test has shown that even a plain repeat runs again. */
  get repeatsRun(): boolean {
    return this.#recognition === 'none'
  }

  /**
   * Undefined if the fault found no place. With `only`, the fault is played on that operation instead of a new one.
   *
   * A round that an error of the service has spoiled is played again. If that error has lost or doubled an effect, the
   * test fails even though the next round passes.
   */
  async examine(play: Play, only?: Trial): Promise<Finding | undefined> {
    let spoiled: Finding | undefined
    for (let tries = 1; ; tries += 1) {
      const startedAt = performance.now()
      const round = await this.#play(play, only)
      if (round === undefined) return spoiled
      const finding = await this.#finding(round, play, startedAt)
      const { missed = false, failedAlone } = round.evidence
      if (!missed && !(failedAlone && round.cause !== undefined))
        return isFailure(finding.verdict) ? finding : (spoiled ?? finding)
      if (!isPass(finding.verdict)) spoiled ??= finding
      if (this.ended !== undefined || tries === TRIES_MAX) return spoiled ?? { ...finding, ...NO_FAILURE.alwaysSpoiled }
    }
  }

  async #finding(round: Round, play: Play, startedAt: number): Promise<Finding> {
    const { trial, evidence } = round
    const advice = isDoubtful(round) ? await this.#confirmed(round, play, startedAt) : await this.#advise(round)
    if (evidence.unresolved?.status === 'refused') this.ended = 'The service is down. Start it again'
    const answers = trial.attempts.map((attempt) =>
      attempt === evidence.dropped && typeof attempt.status === 'number' ? 'lost' : attempt.status,
    )
    return { ...advice, effects: evidence.effects, answers }
  }

  async #play(play: Play, only?: Trial): Promise<Round | undefined> {
    const trial = only ?? (await Trial.begin(this.#scene))
    const played = await play(trial)
    if (played === undefined) return undefined
    const successes = trial.attempts.filter(succeeded)
    const ran = played.other?.ran === true ? 1 : 0
    const effects = this.#first.change.map(
      (unit, index) => Number(((played.change[index] ?? 0) / unit + ran).toFixed(2)) + 0,
    )
    const failedAlone = hasFailedAlone(played, trial.attempts, effects)
    const own = played.other === undefined ? trial.attempts.slice(failedAlone ? 1 : 0) : []
    const evidence: Evidence = {
      ...played,
      effects,
      refusal: played.refusal ?? own.find(isFinalRefusal),
      failedAlone,
      endedAtCut: isCut(played) && trial.attempts.length === 1,
      unresolved: trial.unresolved[0]?.last,
      differing: differingMember(comparable(successes, this.#first.answer), this.#outcome),
      repeatsRun: this.repeatsRun,
    }
    if (played.fault === 'repeat') {
      this.#scene.replays ||= successes.length > 1
      this.#repeatPassed ||= evidence.effects.every((effect) => effect === 1)
    }
    return { trial, evidence, cause: causeOf(evidence) }
  }

  /**
   * Another writer could have moved the count. If it writes often enough to hit two trials, it also writes while the probe
   * watches for as long as the trials took.
   */
  async #confirmed(round: Round, play: Play, startedAt: number): Promise<Advice> {
    if (this.#scene.counts.every(hasPlaceholder) || (this.repeatsRun && this.#watchedMs > 0)) return this.#advise(round)
    let seen = round.evidence.unresolved !== undefined || round.evidence.failedAlone
    for (let tries = 0; !seen && tries < CONFIRMATIONS_MAX; tries += 1) {
      const again = await this.#play(play)
      // A trial without any effect, for example from an empty account, contradicts nothing.
      seen = again === undefined || isDoubtful(again) || !moved(again.evidence.change)
    }
    const watchMs = Math.min(Math.max(performance.now() - startedAt, WATCH_MS.min), WATCH_MS.max)
    if (watchMs > 2 * this.#watchedMs) {
      await refuseTraffic(this.#scene, watchMs)
      this.#watchedMs = watchMs
    }
    return seen ? this.#advise(round) : NO_FAILURE.seenOnce
  }

  async #advise(round: Round): Promise<Advice> {
    const { trial, evidence, cause } = round
    const { unresolved, effects } = evidence
    const passed: Advice = trial.attempts.some(({ status }) => status === 'refused')
      ? NO_FAILURE.restarted
      : { verdict: 'ok' }
    if (cause === undefined) return passed
    const advice = adviceFor(cause, evidence, trial.unresolved[0]?.waitedMs ?? 0)
    if (cause === 'no-key' && evidence.fault === 'repeat') this.#recognition = 'none'
    if (cause === 'other-answer') return (await this.#clientsChooseKeys(trial)) ? advice : passed
    if (cause === 'error-final') return advice
    if (cause === 'repeat-refused')
      return this.#scene.replays || (await this.#clientsChooseKeys(trial)) ? advice : asNote(advice)
    if (cause === 'other-ran' || cause === 'other-ignored') {
      const mustRefuse = this.#scene.template.other !== undefined || (await this.#clientsChooseKeys(trial))
      return mustRefuse ? advice : NO_FAILURE.otherBody(cause === 'other-ran')
    }
    if (advice.verdict !== 'STUCK' && advice.verdict !== 'LOST') return advice
    if (unresolved !== undefined && asksTooMuch(unresolved, this.#scene.waitMs))
      return NO_FAILURE.longLease(Math.ceil((unresolved.retryAfterMs ?? 0) / 1_000))
    this.#scene.wasStuck ||= unresolved !== undefined
    const judged = (await this.#undecided(round)) ?? advice
    return cause !== 'no-answer' && effects.every((effect) => effect === 1)
      ? judged
      : this.#unlessAllFail(judged, round)
  }

  /** With `--wait`, the user has said how long a lease or a worker may take. */
  async #undecided({ trial, evidence }: Round): Promise<Advice | undefined> {
    if (this.#scene.waitMs !== undefined || !isInterrupted(evidence)) return undefined
    const [gaveUp] = trial.unresolved
    if (!mayFinishLater(await trial.rowsWritten(), gaveUp?.last)) return undefined
    return gaveUp ? NO_FAILURE.stillBusy(gaveUp.last.status, gaveUp.waitedMs, evidence) : NO_FAILURE.stillMissing
  }

  /** If a new operation fails too, the key is not the reason. */
  async #unlessAllFail(advice: Advice, { evidence, cause }: Round): Promise<Advice> {
    const fresh = await sample(this.#scene)
    if (worked(fresh)) return advice
    const { status } = fresh.answer
    this.ended = `A new request no longer works either (${succeeded(fresh.answer) ? 'no effect' : status}). Restart the service, or refill its test data`
    if (cause === 'no-answer') return advice
    if (status === 'refused') return adviceFor('died', evidence, 0)
    const isRefusal = status === 409 || status === 429 || !(succeeded(fresh.answer) || invitesRetry(fresh.answer))
    return isCut(evidence) && !isRefusal ? NO_FAILURE.disconnected : NO_FAILURE.notRun(this.ended)
  }

  /** Only such a service owes a repeat the first answer, and another body a refusal. */
  async #clientsChooseKeys(done: Trial): Promise<boolean> {
    if (this.#scene.template.declaresKey) return true
    this.#recognition ??= await recognitionOf(done, this.#repeatPassed)
    return this.#recognition === 'key'
  }
}

/** The losers of a race may rightly get errors, so there only a missing effect shows that the winner has failed. */
function hasFailedAlone(played: Played, attempts: readonly Attempt[], effects: readonly number[]): boolean {
  if (played.fault === 'race') return attempts.some(isOutage) && effects.some((effect) => effect < 1)
  return !isCut(played) && attempts.slice(0, 1).some((first) => first.status !== 'lost' && !succeeded(first))
}

/** Whether another writer could explain the result. No effect at all is expected only where a write was interrupted. */
function isDoubtful({ evidence, trial }: Round): boolean {
  const mayLose = isInterrupted(evidence) || !trial.attempts.some(succeeded)
  return evidence.effects.some((effect) => effect !== 1 && !(effect === 0 && mayLose))
}

/** The texts that must agree. A 202 describes a job and other successes its result; a `Location` is an outcome too. */
function comparable(successes: readonly Attempt[], usual: Attempt): string[] {
  if (successes.every(({ location }) => location !== undefined && location === successes[0]?.location)) return []
  return successes
    .filter(({ status }) => Number(status) < 300 && (status === 202) === (usual.status === 202))
    .map(({ text }) => text)
}

/** A timestamp, or the seconds or a finer unit since 1970. */
const TIME = /\d{4}-\d\d-\d\d[T ]\d\d:|\b[12]\d{9}(\d{3})*\b/
const OF_A_JOB =
  /(^|_)(attempts?|retry|retries|tries|leased?|locked|claimed|until|vt|(run|visible|available)_(at|after))(_|$)/

/**
 * Whether an interrupted operation may still finish after the probe has stopped waiting.
 *
 * Answers cannot tell a long lease from a key that is blocked for ever, or a late worker from none. The rows that the
 * operation has left can: a marker without a time cannot expire, and a job that is tried again records its attempts or lease.
 *
 * @param rows - As JSON.
 * @param unresolved - The answer at which the client gave up; without one, the effect is missing.
 */
function mayFinishLater(rows: readonly string[], unresolved: Attempt | undefined): boolean {
  if (unresolved === undefined)
    return rows.some((row) => membersOf(row, 'json').some((column) => column.value !== null && named(column, OF_A_JOB)))
  const hasTime = rows.some((row) => TIME.test(row))
  // Without any row, the marker is in another store, such as Redis.
  return isBusy(unresolved) ? hasTime || rows.length === 0 : hasTime && unresolved.status === 'timeout'
}
