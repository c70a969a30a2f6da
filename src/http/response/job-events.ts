/**
 * Job events: the output of an accepted job as server-sent events. The last event, `end`, has the usual body of the status resource.
 *
 * @module
 */

import type { Follower } from '../../domain/job/follow/feeds.ts'
import type { Entry } from '../../domain/job/follow/reader.ts'
import { isOnceError } from '../../shared/errors.ts'
import { after } from '../../shared/fake-timer-safe-waits.ts'
import { pause } from '../../shared/waiting.ts'
import { REFUSAL } from './custom-error-format.ts'
import type { ProblemResponse } from './problem.ts'
import { type HeaderList, NO_BODY, type StatusResponse, type WholeResponse } from './response.ts'

/** Then the caller connects again. That checks its rights anew, frees what a stalled caller holds, and lets a server close. */
const CONNECTION_MS = 15_000
const RECONNECT = 'retry: 250\n\n'
/** For a job that waits for a proof or a person, and after an error that stays. */
const RECONNECT_LATER = 'retry: 10000\n'
/** Our client takes this pause, or a longer one, for a failure. */
const FAILURE_PAUSE_MS = 1_000
/** Our client needs this comment, because 0.7.0 ignores the query and sends everything again, as does a server behind some gateways. */
const RESUMED = ': resumed\n'

/** The id of the last event. */
export const END_ID = 'end'

const HEADERS: HeaderList = [
  ['content-type', 'text/event-stream'],
  ['cache-control', 'no-store, no-transform'],
  ['x-accel-buffering', 'no'],
]

type Texts = (signal: AbortSignal) => AsyncGenerator<string, void>

/**
 * Takes the follower over.
 *
 * @param status - The usual answer or its problem, or undefined after a failure that may pass. It is asked for when no more output can come.
 */
export function jobEvents(
  follower: Follower,
  afterId: number,
  status: (failure?: unknown) => Promise<WholeResponse | undefined>,
): StatusResponse {
  async function* texts(signal: AbortSignal): AsyncGenerator<string, void> {
    yield afterId === 0 ? RECONNECT : RESUMED + RECONNECT
    let failure: unknown
    try {
      for await (const list of follower.lists(afterId, signal)) yield list.map(textOf).join('')
    } catch (error) {
      failure = error
    }
    if (signal.aborted) return
    // `once.close()` ends a stream with this error, which needs no report.
    const last = isOnceError(failure, 'STORE_UNAVAILABLE') ? undefined : await status(failure)
    if (last === undefined) yield* failureTexts(signal)
    else yield lastText(last)
  }
  return { status: 200, headers: HEADERS, body: NO_BODY, events: streamOf(texts, () => follower.leave()) }
}

/** The status URL sends this in place of a 5xx, because a browser closes an EventSource for good after a 5xx. */
export function retryEvents({ facts }: ProblemResponse): StatusResponse {
  const headers: HeaderList = [...HEADERS, [REFUSAL, facts.code]]
  return { status: 200, headers, body: NO_BODY, events: streamOf(failureTexts) }
}

async function* failureTexts(signal: AbortSignal): AsyncGenerator<string, void> {
  yield `retry: ${FAILURE_PAUSE_MS}\n\n`
  // The client of 0.7.0 ignores `retry`, and connects again as soon as a stream ends.
  await pause(FAILURE_PAUSE_MS, signal)
}

function streamOf(texts: Texts, onEnd?: () => void): ReadableStream<Uint8Array> {
  const over = new AbortController()
  const source = texts(over.signal)
  let stopTimer = () => {}
  const end = () => {
    stopTimer()
    over.abort()
    onEnd?.()
    void source.return().catch(() => {})
  }
  return new ReadableStream<Uint8Array>({
    start(controller) {
      stopTimer = after(CONNECTION_MS, () => {
        end()
        controller.close()
      })
    },
    async pull(controller) {
      const { done, value } = await source.next().catch((error: unknown) => {
        end()
        throw error
      })
      if (over.signal.aborted) return
      if (done !== true) return controller.enqueue(Buffer.from(value))
      end()
      controller.close()
    },
    cancel: end,
  })
}

/** JSON text has no line breaks, so no value can begin another event. */
function textOf(entry: Entry): string {
  const step = entry.type === 'truncated' ? '' : `"step":${JSON.stringify(entry.step)}`
  const value = entry.type === 'output' ? `,"value":${entry.value}` : ''
  return `id: ${entry.id}\nevent: ${entry.type}\ndata: {${step}${value}}\n\n`
}

function lastText({ status, body }: WholeResponse): string {
  const data = Buffer.from(body).toString()
  const isCompleted = status === 200 && (JSON.parse(data) as { readonly state: string }).state === 'completed'
  return isCompleted
    ? `id: ${END_ID}\nevent: end\ndata: ${data}\n\n`
    : `${RECONNECT_LATER}event: status\ndata: ${data}\n\n`
}
