/**
 * Refused result: a refusal that the call has returned. The handler gets it as the step's result, and all else treats the call as
 * refused. Its step is `done`, which every release replays, and has the evidence `REFUSED_RESULT`.
 *
 * @module
 */

import type { FailedCall } from './call-end.ts'
import type { Refusing } from './declined-result.ts'
import { lacksResult, type Result, resultOf } from './result.ts'
import type { EffectSettings } from './settings.ts'
import type { EffectPort } from './step-writes.ts'
import { reportFailure, reportReturnedRefusal } from './warnings.ts'

/** A final answer, and the result that stands for it. Without one, the step throws `EffectRefused`. */
export interface FinalRefusal {
  readonly failure: Refusing
  readonly result?: Result
}

/**
 * Undefined if the failure goes on like a thrown one.
 *
 * @param isSettled - No earlier attempt may have taken effect.
 */
export async function returnedRefusalOf<Request, R>(
  port: EffectPort,
  settings: EffectSettings<Request, R>,
  call: FailedCall,
  isSettled: boolean,
): Promise<FinalRefusal | undefined> {
  const { failure, returned } = call
  if (returned === undefined) return undefined
  if (!isSettled) {
    reportReturnedRefusal(port, settings, call, false, port.held.gate?.kind)
    return undefined
  }
  const result = await resultOf(settings.name, settings, returned.value as R, port)
  if (result.decline !== undefined) return { failure: result.decline }
  // `keep` may expect the data of a success.
  if (lacksResult({ state: 'done', ...result.stored })) {
    reportFailure(port, settings, call, false)
    return undefined
  }
  reportReturnedRefusal(port, settings, call, true, port.held.gate?.kind)
  return { failure, result }
}
