/**
 * Job events: the output of an accepted job as server-sent events. The last event, `end`, has the usual body of the status resource.
 *
 * @module
 */

import type { Follower } from '../../domain/job/follow/feeds.ts'
import type { Entry } from '../../domain/job/follow/reader.ts'
import { isOnceError } from '../../shared/errors.ts'
import { after } from '../../shared/fake-timer-safe-waits.ts'
import { type HeaderList, NO_BODY, type StatusResponse, type WholeResponse } from './response.ts'

/** Then the caller connects again. That checks its rights anew, frees what a stalled caller holds, and lets a server close. */
const CONNECTION_MS = 15_000
const RECONNECT = 'retry: 250\n\n'
/** For a job that waits for a proof or a person, and after an error. */
const RECONNECT_LATER = 'retry: 10000\n'

/** The id of the last event. */
export const END_ID = 'end'

const HEADERS: HeaderList = [
  ['content-type', 'text/event-stream'],
  ['cache-control', 'no-store, no-transform'],
  ['x-accel-buffering', 'no'],
  // A caller that came back on the same socket would keep a closing server open.
  ['connection', 'close'],
]

/**
 * Takes the follower over.
 *
 * @param status - The usual answer, or its problem. It is asked for when no more output can come.
 */
export function jobEvents(
  follower: Follower,
  afterId: number,
  status: (failure?: unknown) => Promise<WholeResponse>,
): StatusResponse {
  const over = new AbortController()
  async function* texts(): AsyncGenerator<string, void> {
    yield RECONNECT
    let failure: unknown
    try {
      for await (const list of follower.lists(afterId, over.signal)) yield list.map(textOf).join('')
    } catch (error) {
      failure = error
    }
    // After `once.close()`, the caller resumes at another process.
    if (!over.signal.aborted && !isOnceError(failure, 'STORE_UNAVAILABLE')) yield lastText(await status(failure))
  }
  const source = texts()
  let stopTimer = () => {}
  const end = () => {
    stopTimer()
    over.abort()
    follower.leave()
    void source.return().catch(() => {})
  }
  const events = new ReadableStream<Uint8Array>({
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
  return { status: 200, headers: HEADERS, body: NO_BODY, events }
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
