/**
 * Audit: one page of the log, with the story and the undo of each entry.
 *
 * @module
 */

import type { AuditedAct } from '../../../src/admin/audit/audit.ts'
import { UUID } from '../../../src/admin/reference.ts'
import type { TimelineReference } from '../../../src/admin/timeline/timeline.ts'
import { UNDO_MS } from '../../../src/contracts/store/admin/repair.ts'
import type { Read } from '../handler-types.ts'
import type { Act } from '../protocol.ts'
import { standing, undoOf } from './undoing.ts'

const PAGE_ROWS = 50

export const audit: Read<'audit'> = async (admin, given) => {
  const page = await admin.audit({ ...given, limit: PAGE_ROWS })
  const undoable = new Set(standing(page).filter(({ atMs }) => atMs > Date.now() - UNDO_MS))
  const entries = page.map((entry, at) => {
    const about = aboutOf(entry, page)
    const undo = undoable.has(entry) ? undoIn(entry, page.slice(at + 1)) : undefined
    return { ...entry, ...(about && { about }), ...(undo && { undo }) }
  })
  return { entries, after: page.length < PAGE_ROWS ? undefined : page.at(-1)?.id }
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

function undoIn({ act, subject, entryId, providerKey }: AuditedAct, older: readonly AuditedAct[]): Act | undefined {
  const [id = ''] = subject.split('/')
  const effect = subject.slice(id.length + 1)
  if (act === 'effect.accountRows') {
    const rows = older.find((other) => other.act === act && other.subject === subject)?.rows
    return rows === undefined ? undefined : { act: 'accountForRows', id, effect, rows }
  }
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
