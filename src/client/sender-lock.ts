/**
 * One sender for an operation at a time, among tabs and processes that share a storage.
 *
 * Turns only save requests. Safety comes from all senders using the same key and bytes, so a lost turn, or two turns at
 * once, cost one more request and nothing else.
 *
 * Web Locks end with their page, even after a crash. Without them, a turn is extended before each step to just after
 * the step's time limit, so a dead sender blocks others only until then.
 *
 * @module
 */

import type { Clock } from './clock.ts'
import { newKey } from './key.ts'
import type { OperationStorage } from './storage.ts'

export interface HeldTurn {
  /** Keeps the turn at least until then, milliseconds since 1970. */
  extend(untilAt: number): Promise<void>
  release(): Promise<void>
}

export interface TurnOptions {
  readonly storage: OperationStorage
  readonly clock: Clock
  /** `wait` waits for the current holder until `deadlineAt`; `try` only checks whether the holder is alive. */
  readonly whenLocked: 'wait' | 'try'
  readonly deadlineAt: number
  /** How long a first step may take. */
  readonly stepMs: number
  readonly signal: AbortSignal | undefined
}

/** Steps end a little after their time. */
const SLACK_MS = 5_000
const POLL_MS = 250

/** Undefined if another sender has the turn. */
export function obtainTurn(id: string, options: TurnOptions): Promise<HeldTurn | undefined> {
  const locks = options.storage.sharedBy === 'origin' ? webLocks() : undefined
  return locks === undefined ? byStorage(id, options) : byWebLock(locks, id, options)
}

/** The part of `navigator.locks` that is used. */
interface WebLocks {
  request(
    name: string,
    options: { readonly ifAvailable?: boolean; readonly signal?: AbortSignal },
    held: (lock: unknown) => Promise<void>,
  ): Promise<void>
}

function webLocks(): WebLocks | undefined {
  const { navigator } = globalThis as { readonly navigator?: { readonly locks?: WebLocks } }
  return navigator?.locks
}

function byWebLock(locks: WebLocks, id: string, options: TurnOptions): Promise<HeldTurn | undefined> {
  const name = `effectively-once:${options.storage.name}:${id}`
  const { whenLocked, clock, deadlineAt, signal } = options
  return new Promise((resolve, reject) => {
    const waiting = new AbortController()
    const stop = (): void => waiting.abort()
    const held = (lock: unknown): Promise<void> => {
      stop()
      signal?.removeEventListener('abort', stop)
      if (lock === null) {
        resolve(undefined)
        return Promise.resolve()
      }
      return new Promise((release) => {
        resolve({
          extend: () => Promise.resolve(),
          release: () => {
            release()
            return Promise.resolve()
          },
        })
      })
    }
    if (whenLocked === 'wait') {
      signal?.addEventListener('abort', stop, { once: true })
      if (signal?.aborted === true) stop()
      void clock.sleep(Math.max(0, deadlineAt - clock.now()), waiting.signal).then(stop)
    }
    const how = whenLocked === 'try' ? { ifAvailable: true } : { signal: waiting.signal }
    locks.request(name, how, held).catch((error: unknown) => {
      signal?.removeEventListener('abort', stop)
      if (waiting.signal.aborted) resolve(undefined)
      else reject(error instanceof Error ? error : new Error(String(error)))
    })
  })
}

async function byStorage(id: string, options: TurnOptions): Promise<HeldTurn | undefined> {
  const { storage, clock, whenLocked, deadlineAt, stepMs, signal } = options
  const owner = newKey()
  const take = (untilAt: number) => storage.takeTurn(id, { owner, untilAt: Math.ceil(untilAt + SLACK_MS) }, clock.now())
  let first: string | undefined
  for (;;) {
    const other = await take(clock.now() + stepMs)
    if (other === undefined) break
    const now = clock.now()
    // The turn of a dead page stays unchanged; a living page replaces or extends its turn.
    if (whenLocked === 'try') {
      const mayBeDead = storage.sharedBy === 'origin' && first === undefined && other.untilAt < deadlineAt
      if (!mayBeDead || signal?.aborted === true) return undefined
      first = other.owner
      await clock.sleep(other.untilAt - now, signal)
      continue
    }
    if (now >= deadlineAt || signal?.aborted === true) return undefined
    await clock.sleep(Math.max(1, Math.min(POLL_MS, other.untilAt - now, deadlineAt - now)), signal)
  }
  return {
    // Without it another sender may come in between, which is harmless.
    extend: (untilAt) =>
      take(untilAt + stepMs).then(
        () => undefined,
        () => undefined,
      ),
    release: () => storage.endTurn(id, owner).catch(() => undefined),
  }
}
