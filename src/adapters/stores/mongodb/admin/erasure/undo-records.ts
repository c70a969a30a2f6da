/**
 * Forgets the former states of acts that can never be undone. The documents stay, so that `undo` still names its obstacle.
 *
 * @module
 */

import type { MongoDatabase } from '../../connection/call-runner.ts'
import type { Document } from '../../driver-types.ts'
import { WAITING } from '../../inbox/documents.ts'
import { JOBS } from '../../job/documents.ts'
import { MESSAGES } from '../../outbox/documents.ts'
import type { CollectionDeclaration } from '../../schema/collection-declaration.ts'
import { UNDO, UNDO_FORMAT, type UndoDocument } from '../../schema/undo-documents.ts'
import { pageById, SEARCHING } from './pages.ts'

const PAGE = 250

/** With the members of the three types of `former` that name the act's subject. */
interface Kept extends Pick<UndoDocument, '_id' | 'act' | 'operation'> {
  readonly former?: { readonly message?: Document; readonly entry?: Document; readonly job?: Document }
}

const NAMING = { message: { _id: 1, lane: 1 }, entry: { markId: 1, fingerprint: 1 }, job: { life: 1 } }

export async function forgetActs(database: MongoDatabase): Promise<void> {
  const $project = { format: 1, act: 1, operation: 1, former: NAMING }
  let after: string | undefined
  do {
    const page = await pageById<Kept>(database, [UNDO, UNDO_FORMAT], { limit: PAGE, after }, [{ $project }])
    const over: string[] = []
    for (const kept of page.rows) if (await isOver(database, kept)) over.push(kept._id)
    const forget = () =>
      database.collection(UNDO).updateMany({ _id: { $in: over } }, { $set: { former: null, operation: null } })
    if (over.length > 0) await database.run('erasing the states before acts', forget)
    after = page.after
  } while (after !== undefined)
}

async function isOver(database: MongoDatabase, { act, operation, former }: Kept): Promise<boolean> {
  const { message, entry, job } = former ?? {}
  const isGone = async (collection: CollectionDeclaration, filter: Document) =>
    (await database.run(SEARCHING, () =>
      database.collection(collection).findOne(filter, { projection: { _id: 1 } }),
    )) === null
  if (act === 'outbox.redrive' && message)
    return await isGone(MESSAGES, { ...message, state: { $in: ['pending', 'parked'] } })
  if (act === 'inbox.redrive' && entry)
    return await isGone(WAITING, { _id: entry['markId'], fingerprint: entry['fingerprint'] })
  return job !== undefined && (await isGone(JOBS, { _id: operation, 'job.life': job['life'] }))
}
