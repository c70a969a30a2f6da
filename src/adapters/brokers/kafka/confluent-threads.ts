/**
 * Threads: each connect, commit and question of Confluent's client blocks a thread of Node's pool until Kafka answers. The
 * application needs that pool for DNS, files and passwords, so these calls take turns.
 *
 * The calls of one `Kafka` object get a quarter of the pool, and those of the process half. So an outage of one cluster leaves
 * threads for the application and for another cluster.
 *
 * @module
 */

import { ConditionWaiters } from '../../../contracts/broker/condition-waiters.ts'
import { bounded } from '../../../shared/waiting.ts'

const POOL_DEFAULT = 4
/** A call that never returns must not stop all later ones. */
const TURN_MS_MAX = 60_000

interface ThreadUse {
  readonly client: object
  isRunning: boolean
}

/** In the order of their calls. */
const turns = /* @__PURE__ */ new Set<ThreadUse>()
const changed = /* @__PURE__ */ new ConditionWaiters()

/** The calls of one producer, consumer or admin. */
export class Calls {
  readonly #client: object
  readonly #closing = new AbortController()
  readonly #open = new Set<Promise<unknown>>()

  /** @param client - The user's `Kafka` object. */
  constructor(client: object) {
    this.#client = client
  }

  /** A call that still waits for its turn rejects after `close`, or when `signal` aborts. */
  run<Result>(call: () => Promise<Result>, signal?: AbortSignal): Promise<Result> {
    const closing = this.#closing.signal
    const result = inTurn(this.#client, call, signal === undefined ? closing : AbortSignal.any([closing, signal]))
    const forget = () => this.#open.delete(result)
    this.#open.add(result)
    result.then(forget, forget)
    return result
  }

  /** Disconnects after the running calls, because that frees their native client or blocks the event loop on their lock. */
  async close(disconnect: () => Promise<void>): Promise<void> {
    this.#closing.abort(new Error('the connection is closed'))
    await Promise.allSettled(this.#open)
    await disconnect()
  }
}

export async function inTurn<Result>(
  client: object,
  call: () => Promise<Result>,
  signal?: AbortSignal,
): Promise<Result> {
  signal?.throwIfAborted()
  const turn = { client, isRunning: false }
  turns.add(turn)
  startTurns()
  let result: Promise<Result>
  try {
    await changed.until(() => turn.isRunning, signal)
    result = call()
    await bounded(result, TURN_MS_MAX)
  } finally {
    turns.delete(turn)
    startTurns()
  }
  return await result
}

function startTurns(): void {
  const pool = Number.parseInt(process.env['UV_THREADPOOL_SIZE'] ?? '', 10) || POOL_DEFAULT
  const share = (parts: number) => Math.max(1, Math.floor(pool / parts))
  const running = [...turns].filter(({ isRunning }) => isRunning)
  for (const turn of turns) {
    if (running.length >= share(2)) break
    if (turn.isRunning || running.filter(({ client }) => client === turn.client).length >= share(4)) continue
    turn.isRunning = true
    running.push(turn)
  }
  changed.wake()
}
