/**
 * Shares: the controls of the kinds that share a limit (../../../../domain/claim/shares.ts).
 *
 * @module
 */

import { TURN_TAKEN_MS } from '../../../../contracts/store/job/limits.ts'
import { isRival, type Share } from '../../../../domain/claim/shares.ts'
import type { MongoDatabase } from '../connection/call-runner.ts'
import { fromNow, literals, NOW } from '../connection/expressions.ts'
import { CONTROL_FORMAT, CONTROLS, type ControlDocument, controlId, IS_PAUSED } from '../control/documents.ts'
import { DOING } from './holds.ts'

/** A control that is less than this behind stays as it is, so most polls write nothing. */
const BEHIND_MS = 1_000

export async function hasRival(database: MongoDatabase, name: string, own: readonly Share[]): Promise<boolean> {
  const $expr = { $and: [{ $gt: ['$sharedAt', fromNow(-TURN_TAKEN_MS)] }, { $not: IS_PAUSED }] }
  const found = await database.run(DOING, () => database.collection(CONTROLS).find({ shares: name, $expr }).toArray())
  return found.some(({ name: kind, waitsSinceMs }) => isRival({ kind, sinceMs: waitsSinceMs ?? undefined }, own))
}

/** Copies the next turn and the hold of a limit to the controls of its kinds, and stores since when each waits. */
export async function share(
  database: MongoDatabase,
  name: string,
  shares: readonly Share[],
  waits: boolean,
): Promise<void> {
  const controls = database.collection(CONTROLS)
  const $in = [name, ...shares.map(({ kind }) => kind)].map((one) => controlId('kind', one))
  const pipeline = [{ $match: { _id: { $in } } }, { $set: { now: NOW } }]
  const found = await database.run(DOING, () => controls.aggregate<ControlDocument & { now: Date }>(pipeline).toArray())
  const limit = found.find((control) => control.name === name)
  if (limit === undefined) return
  const { hold, now, nextAt = now, everyMs = 0 } = limit
  for (const { kind, versions, sinceMs } of shares) {
    const own = found.find((control) => control.name === kind)
    const waitsSinceMs = waits ? (sinceMs ?? null) : null
    const hasNewHold = Number(hold?.until) > Math.max(Number(own?.hold?.until ?? 0), Number(now))
    const isFresh = Number(own?.sharedAt) > Number(now) - BEHIND_MS && Number(own?.nextAt) > Number(nextAt) - BEHIND_MS
    if ((own?.waitsSinceMs ?? null) === waitsSinceMs && !hasNewHold && (sinceMs === undefined || isFresh)) continue
    const $set = {
      ...literals({ format: CONTROL_FORMAT, part: 'kind', name: kind, shares: name, waitsSinceMs, versions, everyMs }),
      ...(hasNewHold && literals({ hold })),
      sharedAt: NOW,
      nextAt: { $max: ['$nextAt', nextAt, NOW] },
    }
    await database.run(DOING, () => controls.updateOne({ _id: controlId('kind', kind) }, [{ $set }], { upsert: true }))
  }
}
