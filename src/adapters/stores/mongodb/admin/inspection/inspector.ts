/**
 * The inspector on MongoDB. Loaded at its first use.
 *
 * @module
 */

import type { Inspector, StandstillPlace } from '../../../../../contracts/store/admin/inspector.ts'
import type { MongoDatabase } from '../../connection/call-runner.ts'
import { refuseNewerFormat } from '../../connection/errors.ts'
import { AUDIT, AUDIT_FORMAT } from '../../schema/audit-log-documents.ts'
import { auditLog } from './audit-log.ts'
import { backlogs, laneStates } from './backlogs.ts'
import { candidateCount } from './candidates.ts'
import { type Group, type Look, toStandstill } from './grouping-stages.ts'
import { lineages } from './lineage.ts'
import { effects, operations } from './stuck-jobs.ts'
import { inbox, outbox } from './stuck-messages.ts'

/** The newest acts on one operation that are shown. */
const AUDIT_MAX = 1_000

const PLACES: Record<StandstillPlace, (look: Look) => Promise<readonly Group[]>> = {
  operations,
  effects,
  outbox,
  inbox,
  // The server ends an open transaction by itself, and shows those of other users only to a monitoring role.
  transactions: async () => [],
}

export function mongoInspector(database: MongoDatabase): Inspector {
  return {
    ...lineages(database),
    async standstills(of, { stillMs, limit, rowsMax }) {
      await database.checked()
      const now = await database.now()
      const groups = await PLACES[of]({ database, now, still: new Date(now.getTime() - stillMs), limit, rowsMax })
      return groups
        .map((group) => ({ of, ...toStandstill(group, now) }))
        .sort((one, other) => other.oldestMs - one.oldestMs)
    },
    backlogs: (countMax) => backlogs(database, countMax),
    processing: async (rowsMax) => await candidateCount({ database, now: await database.now(), rowsMax }),
    lanes: () => laneStates(database),
    auditLog: (question) => auditLog(database, question),
    async audit(id) {
      // `0` is the character after `/`, so this range is the id and its effects.
      const filter = { subject: { $gte: id, $lt: `${id}0` } }
      const options = { hint: 'subject', sort: { at: -1, position: -1 }, limit: AUDIT_MAX, projection: { detail: 0 } }
      const found = await database.run('reading the audit', () =>
        database.collection(AUDIT).find(filter, options).toArray(),
      )
      for (const entry of found) refuseNewerFormat('An entry of the audit', entry, AUDIT_FORMAT)
      return found
        .reverse()
        .map(({ act, subject, actor, reason, at }) => ({ act, subject, actor, reason, atMs: at.getTime() }))
    },
  }
}
