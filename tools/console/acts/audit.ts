/**
 * Audit: one page of the log, with the story and the undo of each entry.
 *
 * @module
 */

import type { LiveAdmin } from '../../../src/admin/admin-type.ts'
import type { AuditedAct } from '../../../src/admin/audit/audit.ts'
import { UUID } from '../../../src/admin/reference.ts'
import type { TimelineReference } from '../../../src/admin/timeline/timeline.ts'
import { UNDO_MS } from '../../../src/contracts/store/admin/repair.ts'
import type { Read } from '../handler-types.ts'
import type { Act, AuditRow } from '../protocol.ts'
import { subjectsOf } from '../subjects.ts'
import { readAuditRows } from './audit-rows.ts'
import { canUndo } from './send.ts'
import { earlierAct, standing, undoOf } from './undoing.ts'

export const audit: Read<'audit'> = async (admin, given) => {
  const { rows, read, after } = await readAuditRows(admin, given)
  const recent = standing(read).filter(({ atMs }) => atMs > Date.now() - UNDO_MS)
  const undoable = new Set(recent.map(({ id, subject }) => id + subject))
  // On the first page without a filter, `standing` has seen all newer acts.
  const hasAllNewer = (given.after ?? given.actor ?? given.toMs) === undefined
  const entries: AuditRow[] = []
  for (const row of rows) {
    const about = aboutOf(row, read)
    const mayUndo = row.bulk === undefined && undoable.has(row.id + row.subject)
    const undo = mayUndo ? await workingUndo(admin, row, hasAllNewer) : undefined
    entries.push({ ...row, ...(about && { about }), ...(undo && { undo }) })
  }
  const ids = entries.flatMap(({ about }) => (about !== undefined && 'id' in about ? about.id : []))
  return { entries, after, ...(await subjectsOf(admin, ids)) }
}

/** An undo takes back the newest such act on its subject, so an older entry must not offer it. */
async function workingUndo(admin: LiveAdmin, entry: AuditedAct, hasAllNewer: boolean): Promise<Act | undefined> {
  const undo = undoIn(entry)
  if (undo?.act === 'accountForRows') {
    const [newest] = await admin.audit({ act: entry.act, subject: entry.subject, limit: 1 })
    return newest?.id === entry.id ? undo : undefined
  }
  if (undo?.act !== 'undo' || !(await canUndo(admin, undo.of))) return undefined
  const newestMs = hasAllNewer ? undefined : (await earlierAct(admin, undo))?.atMs
  return newestMs === undefined || Math.abs(newestMs - entry.atMs) < 1 ? undo : undefined
}

function aboutOf({ act, subject, messageId }: AuditedAct, page: readonly AuditedAct[]): TimelineReference | undefined {
  const [place = ''] = act.split('.')
  const [id = ''] = subject.split('/')
  if (place === 'operation' || place === 'effect') return UUID.test(id) ? { id } : undefined
  if (place === 'message' || (['outbox', 'history'].includes(place) && UUID.test(subject)))
    return { messageId: subject }
  if (place !== 'inbox') return undefined
  // Some entries name only the mark or the place in the quarantine.
  const isSame = (other: AuditedAct) => other.subject === subject || other.entryId === subject
  const known = messageId ?? page.find((other) => isSame(other) && other.messageId !== undefined)?.messageId
  return known === undefined ? undefined : { messageId: known }
}

function undoIn({ act, subject, entryId, providerKey }: AuditedAct): Act | undefined {
  const [id = ''] = subject.split('/')
  const effect = subject.slice(id.length + 1)
  if (act === 'effect.accountRows') return { act: 'accountForRows', id, effect, rows: null }
  const acts: Record<string, Act | false> = {
    'operation.resolve': { act: 'resolve', id },
    'operation.redrive': { act: 'redrive', id },
    'operation.finish': { act: 'finish', id },
    // With a key it has denied a former call, and an undo would hit another resolve.
    'effect.resolve': providerKey === undefined && { act: 'resolve', id, effect },
    'effect.account': providerKey !== undefined && { act: 'account', providerKey },
    'outbox.redrive': { act: 'redriveMessage', box: 'outbox', id },
    'outbox.discard': { act: 'discardMessage', box: 'outbox', id },
    'inbox.redrive': entryId !== undefined && { act: 'redriveMessage', box: 'inbox', id: entryId },
    'inbox.discard': entryId !== undefined && { act: 'discardMessage', box: 'inbox', id: entryId },
  }
  const done = acts[act]
  const of = done ? undoOf(done) : undefined
  return of && { act: 'undo', of }
}
