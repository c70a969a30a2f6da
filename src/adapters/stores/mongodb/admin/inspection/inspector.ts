/**
 * The inspector on MongoDB. Loaded at its first use.
 *
 * @module
 */

import type {
  AuditQuestion,
  AuditRow,
  Inspector,
  StandstillPlace,
} from '../../../../../contracts/store/admin/inspector.ts'
import type { MongoDatabase } from '../../connection/call-runner.ts'
import { refuseNewerFormat } from '../../connection/errors.ts'
import { AUDIT, AUDIT_FORMAT } from '../../schema/audit-log-documents.ts'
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

function auditLog(database: MongoDatabase, question: AuditQuestion): Promise<readonly AuditRow[]> {
  const { fromMs, toMs, actor, act, subject, detail: pattern, after, limit } = question
  const [lastMs = toMs, position = 0] = after?.split('-').map(Number) ?? []
  const at = new Date(Math.min(lastMs, toMs))
  const filter = {
    at: { $gte: new Date(fromMs), $lte: at },
    $nor: [{ at, position: { $gte: lastMs < toMs ? position : 0 } }],
    ...(actor !== undefined && { actor }),
    ...(act !== undefined && { act: { $regex: `(^|[.])${act.replaceAll('.', '[.]')}([.]|$)` } }),
    ...(pattern !== undefined && { detail: { $regex: pattern } }),
    // `0` is the character after `/`.
    ...(subject !== undefined && { $or: [{ subject }, { subject: { $gt: `${subject}/`, $lt: `${subject}0` } }] }),
  }
  return database.run('reading the audit', async () => {
    const audit = database.collection(AUDIT)
    const found = await audit.find(filter, { sort: { at: -1, position: -1 }, limit }).toArray()
    const last = found[limit - 1]
    // Two processes may have given their entries one place, which the next page would pass over.
    const others = { _id: { $nin: found.map(({ _id }) => _id) } }
    if (last)
      found.push(...(await audit.find({ ...filter, ...others, at: last.at, position: last.position }).toArray()))
    return found.map((entry) => {
      refuseNewerFormat('An entry of the audit', entry, AUDIT_FORMAT)
      const { act, subject, actor, reason, detail } = entry
      const atMs = entry.at.getTime()
      return { id: `${atMs}-${entry.position}`, atMs, act, subject, actor, reason, detail }
    })
  })
}
