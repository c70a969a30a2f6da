/**
 * Controls on MongoDB. Loaded at their first use.
 *
 * @module
 */

import type { ControlStore, StoredPause } from '../../../../contracts/store/pauses-and-limits.ts'
import type { MongoDatabase } from '../connection/call-runner.ts'
import { refuseNewerFormat } from '../connection/errors.ts'
import { fromNow, literals, msUntil, NOW } from '../connection/expressions.ts'
import { audit } from '../schema/audit-log-documents.ts'
import { CONTROL_FORMAT, CONTROLS, controlId, IS_PAUSED } from './documents.ts'

/** BSON has no infinite date. */
const NEVER = new Date('9999-01-01T00:00:00Z')

export function mongoControls(database: MongoDatabase): ControlStore {
  const controls = () => database.collection(CONTROLS)
  return {
    pause: ({ part, name }, forMs, act) =>
      database.transaction('pausing', async (session) => {
        const $set = {
          ...literals({ format: CONTROL_FORMAT, part, name, actor: act.actor, reason: act.reason }),
          pausedUntil: forMs === undefined ? NEVER : fromNow(forMs),
          pausedAt: { $cond: [IS_PAUSED, '$pausedAt', NOW] },
        }
        await controls().updateOne({ _id: controlId(part, name) }, [{ $set }], { upsert: true, session })
        await audit(database, session, [{ ...act, subject: name, detail: JSON.stringify({ forMs }) }])
      }),
    resume: ({ part, name }, act) =>
      database.transaction('resuming', async (session) => {
        const { matchedCount } = await controls().updateOne(
          { _id: controlId(part, name), $expr: IS_PAUSED },
          [{ $unset: ['pausedUntil', 'pausedAt', 'actor', 'reason'] }],
          { session },
        )
        if (matchedCount > 0) await audit(database, session, [{ ...act, subject: name }])
        return matchedCount > 0
      }),
    async pauses() {
      const ageMs = { $max: [0, { $subtract: [NOW, '$pausedAt'] }] }
      const endsInMs = { $cond: [{ $gt: [{ $year: '$pausedUntil' }, 9_000] }, null, msUntil('$pausedUntil')] }
      const projection = { _id: 0, format: 1, part: 1, name: 1, actor: 1, reason: 1, ageMs, endsInMs }
      const options = { projection, sort: { pausedAt: 1, name: 1 } }
      const found = await database.run('reading the pauses', () =>
        controls().find<StoredPause & { format: number }>({ $expr: IS_PAUSED }, options).toArray(),
      )
      return found.map(({ format, ...pause }) => {
        refuseNewerFormat('A pause', { format }, CONTROL_FORMAT)
        return pause
      })
    },
  }
}
