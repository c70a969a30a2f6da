/**
 * Route stream: lets one attempt of a route with `mode: 'run'` stream its response, and judges how that stream has ended.
 *
 * @module
 */

import { EffectRefused } from '../../domain/effect/refused-error.ts'
import type { AttemptState } from '../../domain/job/step/op.ts'
import { inOwnWords } from '../../shared/error-name.ts'
import type { Exchange } from '../exchange.ts'
import type { Policy } from '../policy.ts'
import { headOf, type Produced } from '../response/response.ts'
import { PartRows } from './part-rows.ts'
import { StepBytes } from './step-bytes.ts'
import { StreamedBody } from './streamed-body.ts'

/** The response was destroyed without the error that has caused it, as Fastify does after an error of a stream. */
export class ResponseDestroyed extends Error {
  constructor(message: string) {
    super(message)
    inOwnWords(this)
  }
}

/** @param run - Starts the handler. Rejects as it does, and if its stream has failed. */
export async function runStreamed<Tx, Req>(
  exchange: Exchange<Tx, Req>,
  policy: Policy<Req>,
  attempt: AttemptState,
  run: () => Promise<Produced>,
): Promise<Produced> {
  const { held } = attempt.port
  const body = new StreamedBody(
    policy,
    () => attempt.settle(),
    attempt.isHalted || attempt.history.unreached !== undefined,
  )
  const rows = new PartRows(attempt.port)
  const steps = new StepBytes(held, body, rows, policy.keepResponse ? policy.streamBytesMax : -1)
  body.writers = steps
  body.onStream = () => {
    held.raiseTimeout(policy.streamTimeoutMs)
    exchange.watch?.end()
  }
  exchange.stream = body
  held.openOutput(steps)
  if (attempt.hasOutput) await rows.read()
  try {
    return judged(await run(), body, steps, exchange.uncaught?.())
  } catch (error) {
    body.cut()
    throw error instanceof ResponseDestroyed && steps.lastError instanceof EffectRefused ? steps.lastError : error
  } finally {
    body.close()
  }
}

function judged(produced: Produced, body: StreamedBody, steps: StepBytes, uncaught: unknown): Produced {
  const { status, headers } = headOf(produced)
  if (status >= 300) return produced
  // The status was chosen before, so it cannot show this failure.
  if (body.head !== undefined && uncaught !== undefined) throw uncaught as Error
  if (steps.hasGap) return { kind: 'unstorable', status, headers, reason: 'incomplete' }
  if (steps.isMixed) throw inOwnWords(new Error('the bytes of a failed call could not be removed from the response'))
  return produced
}
