/**
 * Faults: what each test does to one new operation. ./judge.ts decides what the result means.
 *
 * @module
 */

import { otherRequestOf } from './request.ts'
import { WAIT_LIMIT_MS } from './retry-policy.ts'
import { type Attempt, isFinalRefusal, succeeded } from './send.ts'
import { NotRun, TableLocks } from './table-locks.ts'
import { isSame, POLL_MS, pause, quietMs, type Trial } from './trial.ts'

export type Fault = 'repeat' | 'race' | 'dropped' | 'hung-up' | 'other-body' | 'cut' | 'cut-later' | 'cut-after'

export interface Played {
  readonly fault: Fault
  /** The change of the counts at the end. */
  readonly change: readonly number[]
  /** The tables whose writes were held. */
  readonly tables?: readonly string[]
  /** The request whose connection was cut got a success, so it was not sent again. */
  readonly acknowledged?: boolean
  /** The request failed by itself before it reached the place of the fault. */
  readonly missed?: boolean
  /** A final refusal of the operation's own request. */
  readonly refusal?: Attempt | undefined
  /** The answer that was thrown away. */
  readonly dropped?: Attempt
  /** Whether the other body changed the counts, and its answer. */
  readonly other?: { readonly ran: boolean; readonly answer: Attempt }
}

/** Undefined if the fault found no place in the request. @throws {NotRun} */
export type Play = (trial: Trial) => Promise<Played | undefined>

const AT_ONCE = 3
/** The time that other requests get to reach a held write, after the first has. */
const GATHER_MS = 500
/** A poller may wait for the lock before the request does. */
const FOLLOW_MS = 100
const CUTS_MAX = 5
/** The time that a driver gets to connect again and repeat the statement that was cut. */
const RECONNECT_MS = 500
const ANSWER_AFTER_CUT_MS = 2_000
const LATE_EFFECT_MS = 1_500
const COMMIT_MS = 3_000

export const isCut = ({ fault }: Played): boolean => fault.startsWith('cut')

export const isInterrupted = (played: Played): boolean => isCut(played) || played.fault === 'hung-up'

export const repeat: Play = async (trial) => {
  await trial.insist(await trial.send())
  if (trial.unresolved.length === 0) await trial.insist(await trial.send())
  return { fault: 'repeat', change: await ending(trial) }
}

/** First all tables are held, for a race about the key, and then only the counted ones, for a race about the effect. */
export const race: Play = async (trial) => {
  const { connect, tables } = trial.scene
  const answers = await TableLocks.during(connect, async (locks) => {
    await locks.lock(tables)
    const holdsOthers = await locks.lockOthers(tables)
    const sent = Promise.all(Array.from({ length: AT_ONCE }, () => trial.sendPastOutages()))
    await arrival(trial, locks, AT_ONCE, GATHER_MS)
    if (holdsOthers) {
      await locks.releaseLast()
      await arrival(trial, locks, AT_ONCE, GATHER_MS)
    }
    await locks.release()
    return sent
  })
  for (const answer of answers) if (trial.unresolved.length === 0) await trial.insist(answer)
  return { fault: 'race', tables, change: await ending(trial) }
}

export const dropAnswer: Play = async (trial) => {
  const dropped = await trial.insist(await trial.send())
  if (trial.unresolved.length === 0) await trial.insist(await trial.send())
  return { fault: 'dropped', dropped, change: await ending(trial) }
}

/** The client's time-out: it hangs up while the service is writing, which the service can notice. */
export const hangUp: Play = async (trial) => {
  const { connect, tables, latencyMs = 0, lagMs } = trial.scene
  const line = new AbortController()
  const first = await TableLocks.during(connect, async (locks) => {
    // A worker's write comes after the answer. The request itself then writes to another table, if to any.
    if (lagMs === 0) await locks.lock(tables)
    else if (!(await locks.lockOthers(tables))) return undefined
    const sent = trial.send(trial.request, line.signal)
    await arrival(trial, locks, 1, FOLLOW_MS)
    line.abort()
    await pause(trial.scene, FOLLOW_MS)
    await locks.release()
    return sent
  })
  if (first === undefined) return undefined
  // The first request may finish, because a repeat that overtakes it is the subject of `race`.
  await pause(trial.scene, 2 * (FOLLOW_MS + latencyMs))
  await trial.insist(await trial.send())
  const missed = first.status !== 'lost' && !succeeded(first)
  return { fault: 'hung-up', tables, missed, change: await ending(trial) }
}

export const otherBody: Play = async (trial) => {
  const other = otherRequestOf(trial.scene.template, trial.ids)
  if (other === undefined)
    throw new NotRun('The body has no value that the probe could change. Give another body with --other')
  await trial.insist(await trial.send())
  const change = await ending(trial)
  if (trial.unresolved.length > 0 || change.includes(0)) return { fault: 'repeat', change }
  const sent = await trial.sendPastOutages(other)
  const answer = sent.status === 409 && sent.retryAfterMs === undefined ? sent : await trial.insist(sent, other)
  return { fault: 'other-body', change, other: { answer, ran: !isSame(change, await trial.settled()) } }
}

/** Lets `commits` transactions write to `table`, and ends the service's session while it waits to write there again. */
export const cutAt =
  (table: string, commits: number): Play =>
  (trial) => {
    const { connect, latencyMs = 0, lagMs } = trial.scene
    return TableLocks.during(connect, (one) =>
      TableLocks.during(connect, async (another) => {
        let [locks, next] = [one, another]
        await locks.lock([table])
        const line = new AbortController()
        const sent = trial.send(trial.request, line.signal)
        for (let passed = 0; passed < commits && (await arrival(trial, locks, 1, 0)); passed += 1) {
          await locks.handOver(next, table, COMMIT_MS + latencyMs + lagMs)
          ;[locks, next] = [next, locks]
        }
        return cut(trial, locks, { sent, line }, { fault: commits === 0 ? 'cut' : 'cut-later', tables: [table] })
      }),
    )
  }

/** Lets the counted write pass, and ends the session at its next write to another table. */
export const cutAfter: Play = (trial) => {
  const { connect, tables } = trial.scene
  return TableLocks.during(connect, (counted) =>
    TableLocks.during(connect, async (others) => {
      await counted.lock(tables)
      if (!(await others.lockOthers(tables))) return undefined
      await others.releaseLast()
      const line = new AbortController()
      const sent = trial.send(trial.request, line.signal)
      if (await arrival(trial, counted, 1, FOLLOW_MS)) await others.lockOthers(tables)
      await counted.release()
      return cut(trial, others, { sent, line }, { fault: 'cut-after', tables })
    }),
  )
}

interface InFlight {
  readonly sent: Promise<Attempt>
  readonly line: AbortController
}

async function cut(
  trial: Trial,
  locks: TableLocks,
  { sent, line }: InFlight,
  played: Omit<Played, 'change'>,
): Promise<Played | undefined> {
  const { latencyMs = 0 } = trial.scene
  let wasCut = false
  let answeredFirst = false
  try {
    const arrived = await arrival(trial, locks, 1, FOLLOW_MS)
    answeredFirst = trial.attempts.length > 0
    wasCut = arrived && (await locks.cutWaiting())
    if (wasCut) await cutRepeats(trial, locks)
  } finally {
    await locks.release()
    // The effect of a request that was not cut must not count for the next test.
    if (!wasCut && succeeded(await sent)) await ending(trial)
  }
  if (!wasCut) {
    if (succeeded(await sent)) return undefined
    await trial.insist(await sent)
    return { fault: 'dropped', missed: true, change: await ending(trial) }
  }
  // A handler that has thrown may never answer. Its client would give up and send the request again.
  const timer = setTimeout(() => line.abort(), ANSWER_AFTER_CUT_MS + 2 * latencyMs)
  const first = await sent.finally(() => clearTimeout(timer))
  const acknowledged = succeeded(first)
  // The clients of a service that answers each duplicate with 409 take it for "done".
  const saysDone = first.status === 409 && first.retryAfterMs === undefined && trial.scene.usual?.includes(409) === true
  if (!acknowledged && !saysDone && !isFinalRefusal(first)) await trial.insist(await trial.send())
  const change = await ending(trial, answeredFirst)
  return { ...played, acknowledged, change, ...(saysDone && change.includes(0) ? { refusal: first } : {}) }
}

/** Some drivers, such as Go's, repeat the statement on a new connection, and the handler would never see the fault. */
async function cutRepeats(trial: Trial, locks: TableLocks): Promise<void> {
  let cutAtMs = performance.now()
  for (let cuts = 1; cuts < CUTS_MAX && performance.now() - cutAtMs < RECONNECT_MS;) {
    await pause(trial.scene, POLL_MS)
    // A worker has few attempts, and each cut would use one.
    if (trial.attempts.length > 0) return
    if (!(await locks.cutWaiting())) continue
    cuts += 1
    cutAtMs = performance.now()
  }
}

/**
 * Waits until a write waits for the locks, and then up to `moreMs` for the other requests. False if every request was
 * answered and no write came, or if none came in time.
 */
async function arrival(trial: Trial, locks: TableLocks, requests: number, moreMs: number): Promise<boolean> {
  const { scene } = trial
  const { latencyMs = 0, lagMs } = scene
  let untilAt = performance.now() + 3_000 + 2 * (latencyMs + lagMs)
  let arrived = false
  while (performance.now() < untilAt) {
    const waiting = await locks.waiting()
    if (requests > 1 && waiting >= requests) return true
    if (waiting > 0 && !arrived) {
      arrived = true
      if (moreMs === 0) break
      untilAt = performance.now() + moreMs + latencyMs
    }
    if (!arrived && trial.attempts.length >= requests) untilAt = Math.min(untilAt, performance.now() + quietMs(scene))
    await pause(scene, POLL_MS)
  }
  return arrived
}

/** The change of the counts, after an effect that was promised has had time to appear. */
async function ending(trial: Trial, answeredFirst = false): Promise<number[]> {
  const { lagMs, waitMs } = trial.scene
  // A worker may need its lease to expire before it tries again.
  const hasWorker = lagMs > 0 || answeredFirst || trial.attempts.some(({ status }) => status === 202)
  if (trial.attempts.some(succeeded) && trial.unresolved.length === 0)
    await trial.awaitEffect(waitMs ?? (hasWorker ? WAIT_LIMIT_MS : LATE_EFFECT_MS))
  return trial.settled()
}
