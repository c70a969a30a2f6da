/**
 * Pages of the audit log on MongoDB.
 *
 * @module
 */

import type { AuditQuestion, AuditRow } from '../../../../../contracts/store/admin/inspector.ts'
import type { MongoDatabase } from '../../connection/call-runner.ts'
import { refuseNewerFormat } from '../../connection/errors.ts'
import { AUDIT, AUDIT_FORMAT } from '../../schema/audit-log-documents.ts'

export function auditLog(database: MongoDatabase, question: AuditQuestion): Promise<readonly AuditRow[]> {
  const { fromMs, toMs, actor, act, subject, after, limit } = question
  const [lastMs = toMs, position = 0] = after?.split('-').map(Number) ?? []
  const at = new Date(Math.min(lastMs, toMs))
  const filter = {
    at: { $gte: new Date(fromMs), $lte: at },
    $nor: [{ at, position: { $gte: lastMs < toMs ? position : 0 } }],
    ...(actor !== undefined && { actor }),
    ...(act !== undefined && { act: { $regex: `(^|[.])${act.replaceAll('.', '[.]')}([.]|$)` } }),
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
