/**
 * Holds: a provider's `Retry-After` for a kind or one of its scopes, and the list of all jobs that wait for a limit.
 *
 * @module
 */

import type { HeldJobs, HoldCause } from '../../../../contracts/store/job/limits.ts'
import { rateHold } from '../../../../domain/claim/tenant-rates.ts'
import { countByScope } from '../../../../domain/claim/turns.ts'
import { randomUUID } from '../../../../shared/crypto.ts'
import type { MongoDatabase } from '../connection/call-runner.ts'
import { fromNow, literals, msUntil, NOW } from '../connection/expressions.ts'
import {
  CONTROL_FORMAT,
  CONTROLS,
  type ControlDocument,
  controlId,
  holdId,
  IS_NOT_SHARED,
} from '../control/documents.ts'
import { HAS_DUE_TIME, JOBS } from './documents.ts'
import { TenantUse } from './tenants.ts'

export const DOING = 'keeping the limit of a kind'
const LOOKS_AT_ONCE = 10
const IS_HELD = { $expr: { $gt: ['$hold.until', NOW] } }

/** Also deletes the ended holds of the kind's other scopes. */
export async function holdBack(database: MongoDatabase, name: string, forMs: number, cause: HoldCause): Promise<void> {
  const { id, call, scope } = cause
  const until = fromNow(forMs)
  const hold = { ...literals({ id, call, ...(scope !== undefined && { scope }) }), until }
  const $set = {
    ...literals({ format: CONTROL_FORMAT, part: scope === undefined ? 'kind' : 'scope', name }),
    ...(scope === undefined && { ...literals({ revision: randomUUID() }), nextAt: { $max: ['$nextAt', until] } }),
    hold: { $cond: [{ $gte: ['$hold.until', until] }, '$hold', hold] },
  }
  const _id = scope === undefined ? controlId('kind', name) : holdId(name, scope)
  await database.run(DOING, async () => {
    await database.collection(CONTROLS).updateOne({ _id }, [{ $set }], { upsert: true })
    await database.collection(CONTROLS).deleteMany({ part: 'scope', name, $nor: [IS_HELD] })
  })
}

export async function heldScopes(database: MongoDatabase, name: string): Promise<string[]> {
  const filter = { part: 'scope', name, ...IS_HELD }
  const found = await database.run(DOING, () => database.collection(CONTROLS).find(filter).toArray())
  return found.flatMap(({ hold }) => hold?.scope ?? [])
}

export async function listHolds(database: MongoDatabase, limit: number): Promise<HeldJobs[]> {
  const options = {
    projection: { name: 1, hold: 1, endsInMs: msUntil('$hold.until') },
    sort: { part: 1, 'hold.until': -1 },
    limit,
  }
  const found = await database.run(DOING, () =>
    database
      .collection(CONTROLS)
      .find<Required<ControlDocument> & { endsInMs: number }>({ ...IS_HELD, ...IS_NOT_SHARED }, options)
      .toArray(),
  )
  return found.map(({ name, hold: { until: _until, ...by }, endsInMs }) => ({
    kind: name,
    cause: 'retry-after',
    ...by,
    endsInMs,
  }))
}

/** The scopes at their rate or their concurrency. @param control - With only the places that are still taken. */
export async function listFullScopes(
  database: MongoDatabase,
  control: ControlDocument & { readonly now: Date },
): Promise<HeldJobs[]> {
  const { name: kind, versions = [], running: places = [], now } = control
  const tenants = new TenantUse(database, control, now)
  const full = (await tenants.readAll()).flatMap((scope): HeldJobs[] => {
    const hold = rateHold(tenants.of(scope), Number(now))
    return hold === undefined ? [] : [{ kind, scope, ...hold }]
  })
  for (const [scope, running] of countByScope(places))
    if (running >= tenants.of(scope).concurrency) full.push({ kind, scope, cause: 'per-scope', running })
  const hasJob = async ({ scope }: HeldJobs) => {
    const inLine = {
      'job.kind': kind,
      'job.version': { $in: versions },
      'job.line': { $type: 'string', $eq: scope },
      ...HAS_DUE_TIME,
    }
    const options = { projection: { _id: 1 }, hint: 'line' }
    return (await database.run(DOING, () => database.collection(JOBS).findOne(inLine, options))) !== null
  }
  const waiting: HeldJobs[] = []
  for (let at = 0; at < full.length; at += LOOKS_AT_ONCE) {
    const some = full.slice(at, at + LOOKS_AT_ONCE)
    const found = await Promise.all(some.map(hasJob))
    waiting.push(...some.filter((_, n) => found[n]))
  }
  return waiting
}
