/**
 * At least once: an effect with delivery `at-least-once`. Called until there is an answer, which is then recorded: it may happen
 * more than once.
 *
 * @module
 */

import type { NewStep } from '../../contracts/store/job/job-store.ts'
import { OUTCOME_VERSION } from '../operation/outcome.ts'
import type { Refusing } from '../payment/declined-result.ts'
import type { AnswerKind } from '../provider/index.ts'
import { attemptCall } from './call-with-timeout.ts'
import { pauseOf, shareRetryAfter } from './pause-and-limit.ts'
import { EffectRefused } from './refused-error.ts'
import { lacksResult, refusalOf, resultOf, storedAnswer } from './result.ts'
import { RetryPolicy } from './retry-policy.ts'
import type { EffectSettings } from './settings.ts'
import { type EffectPort, readAgain, writeStep } from './step-writes.ts'

const SPOILS_KEY: ReadonlySet<AnswerKind> = new Set(['storedFailure', 'mismatch'])

/** @param keyOf - The provider's key of a generation. */
export async function repeatEffect<Request, Result>(
  port: EffectPort,
  { name, position, verdict }: Pick<NewStep, 'name' | 'position' | 'verdict'>,
  settings: EffectSettings<Request, Result>,
  keyOf: (generation: number) => string,
): Promise<unknown> {
  const { request, requestHash, delivery } = settings
  const { held, resultBytesMax } = port
  const retryPolicy = new RetryPolicy(port, settings)
  let generation = 0
  /** The provider reported the present key as applied. */
  let applied = false
  for (let attempt = 1; ; attempt++) {
    // No intent is written here, and the first call must not cost a round trip.
    const paused = await pauseOf(port, attempt === 1 ? held.startedMs : undefined)
    if (paused !== undefined) throw paused
    held.check()
    held.throwIfStopped()
    const providerKey = keyOf(generation)
    const effect = { delivery, request, requestHash, providerKey, ...settings.stored }
    const step = { name, position, type: 'effect', effect } as const
    /** @returns whether it is this answer that is stored. */
    const store = async (answer: Pick<NewStep, 'state' | 'result' | 'resultVersion' | 'verdict'>): Promise<boolean> =>
      (await writeStep(port, { ...step, ...answer })) === 'stored'
    const refuse = async (failure: Refusing): Promise<unknown> => {
      const { refusal, result } = refusalOf(failure, resultBytesMax)
      if (await store({ state: 'refused', result, resultVersion: OUTCOME_VERSION }))
        throw new EffectRefused(name, refusal)
      return storedAnswer(await readAgain(port, name))
    }
    retryPolicy.count()
    const answer = await attemptCall(port, settings, { idempotencyKey: providerKey, attempt })
    held.check()
    const existingId = answer.kind === 'failed' ? answer.failure.existingId : undefined
    if (answer.kind === 'result' || existingId !== undefined) {
      // If the provider names an existing object, the effect was applied.
      const value = answer.kind === 'result' ? answer.value : { id: existingId }
      const result = await resultOf(name, settings, value as Result, port)
      if (result.decline !== undefined) return await refuse(result.decline)
      if (await store({ state: 'done', ...result.stored, verdict })) return result.give()
      const first = await readAgain(port, name)
      return lacksResult(first) ? result.give() : storedAnswer(first)
    }
    const { failure } = answer
    if (failure.kind === 'refused') return await refuse(failure)
    // Repeats are allowed, and a spoiled key can never succeed. An earlier owner may have used it for another request,
    // since nothing was stored. A key that was applied is kept, because the provider drops its repeats.
    applied ||= failure.kind === 'applied'
    if (!applied && SPOILS_KEY.has(failure.kind)) {
      generation += 1
      // Every owner begins with the first key, and a pause may end this one. So each passes one more spoiled key without a pause.
      if (generation < held.lease.fence) {
        await held.gate?.takeTurn()
        continue
      }
    }
    await shareRetryAfter(port, name, answer)
    await retryPolicy.rest(name, answer)
  }
}
