/**
 * The documents of heartbeats: one for each client that has used a transaction lately, and one with the raised limit.
 *
 * The collection needs no index and no migration: the first write creates it.
 *
 * @module
 */

import { hostname } from 'node:os'
import type { Collection, Document, DriverDb } from '../../driver-types.ts'
import { fromNow, msUntil, NOW } from '../expressions.ts'

export const HEARTBEATS = 'effectively_once.heartbeat'
export const HEARTBEAT_FORMAT = 1
export const BEAT_MS = 1_000
export const DEAD_AFTER_MS = 5_000
/** By default MongoDB has ended every transaction of this age, so a longer silence changes nothing. */
export const SILENCE_MS_MAX = 120_000

const RAISED = 'raised limit'
/** The raised limit falls by a second each minute. It is stored as the instant at which it reaches zero. */
const DECAY = 60
const NAMED_SESSIONS_MAX = 3

/** A wait for a majority would make living processes look dead. After a fail-over, the next beat writes everything again. */
const OPTIONS = {
  readPreference: 'primary',
  readConcern: { level: 'local' },
  writeConcern: { w: 1 },
  promoteBuffers: false,
  promoteLongs: true,
  promoteValues: true,
  useBigInt64: false,
  raw: false,
} as const

export interface SessionId {
  readonly id: { toUUID(): { toHexString(): string } }
}

export interface HeartbeatDocument {
  readonly _id: string
  readonly format: number
  readonly beat: number
  readonly at: Date
  readonly deadAfterMs: number
  /** The process id and the host. */
  readonly process: string
  /** A hash of the database user. Null if the client does not know its name. */
  readonly user: string | null
  /** The most recently used come first. */
  readonly sessions: readonly SessionId[]
}

export interface Silent extends HeartbeatDocument {
  readonly silentMs: number
  readonly limitMs: number
}

export function ownProcess(): string {
  return `${process.pid} on ${hostname()}`
}

export function heartbeats(db: DriverDb): Collection<HeartbeatDocument> {
  return db.collection(HEARTBEATS, OPTIONS)
}

/** The processes that have missed a beat, longest silence first. */
export async function readSilent(db: DriverDb): Promise<{ readonly silent: Silent[]; readonly raisedMs: number }> {
  const found = await heartbeats(db)
    .aggregate<Silent & { readonly leftMs: number }>([
      { $set: { silentMs: { $subtract: [NOW, '$at'] }, leftMs: msUntil('$until') } },
      { $match: { format: HEARTBEAT_FORMAT, $or: [{ _id: RAISED }, { silentMs: { $gt: BEAT_MS } }] } },
      { $sort: { at: 1 } },
    ])
    .toArray()
  const raisedMs = (found.find(({ _id }) => _id === RAISED)?.leftMs ?? 0) / DECAY
  const silent = found.filter(({ _id }) => _id !== RAISED)
  return { silent: silent.map((one) => ({ ...one, limitMs: Math.max(one.deadAfterMs, raisedMs) })), raisedMs }
}

export function raiseLimit(db: DriverDb, limitMs: number, options: Document): Promise<unknown> {
  const $set = { format: HEARTBEAT_FORMAT, until: { $max: ['$until', fromNow(limitMs * DECAY)] } }
  return heartbeats(db).updateOne({ _id: RAISED }, [{ $set }], { ...options, upsert: true })
}

/** For the warning and for `doctor`. */
export function describeSilent({ _id, process, silentMs, sessions }: Silent): string {
  const named = sessions.slice(0, NAMED_SESSIONS_MAX).map(({ id }) => id.toUUID().toHexString())
  return (
    `Process ${process} has been silent for ${Math.round(silentMs / 1_000)} s, and may have left a dead transaction in ` +
    `session ${named.join(', ')} or another that ${HEARTBEATS} lists under ${_id}.`
  )
}
