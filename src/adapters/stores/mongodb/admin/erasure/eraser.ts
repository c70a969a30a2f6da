/**
 * The eraser on MongoDB. Loaded at its first use.
 *
 * @module
 */

import type { Eraser } from '../../../../../contracts/store/admin/eraser.ts'
import { OnceError } from '../../../../../shared/errors.ts'
import type { MongoDatabase } from '../../connection/call-runner.ts'
import { refuseNewerFormat } from '../../connection/errors.ts'
import type { Document } from '../../driver-types.ts'
import { WAITING } from '../../inbox/documents.ts'
import { JOBS, LATEST, LATEST_FORMAT } from '../../job/documents.ts'
import { MESSAGES } from '../../outbox/documents.ts'
import { PROGRESS, PROGRESS_FORMAT } from '../../progress/documents.ts'
import { audit } from '../../schema/audit-log-documents.ts'
import type { CollectionDeclaration } from '../../schema/collection-declaration.ts'
import { UNDO, UNDO_FORMAT, type UndoDocument } from '../../schema/undo-documents.ts'
import { removeOrphanedPieces } from '../orphaned-pieces.ts'
import { MessageEraser } from './messages.ts'
import { eraseOperations, searchOperations } from './operations.ts'
import { pageById, SEARCHING } from './pages.ts'

const PAGE = 250

/** With the members of the three types of `former` that name the act's subject. */
interface Kept extends Pick<UndoDocument, '_id' | 'act' | 'operation'> {
  readonly former?: { readonly message?: Document; readonly entry?: Document; readonly job?: Document }
}

const NAMING = { message: { _id: 1, lane: 1 }, entry: { markId: 1, fingerprint: 1 }, job: { life: 1 } }

interface ProgressToErase {
  readonly _id: string
  readonly scope: string
  readonly hasPosition: boolean
}

export function mongoEraser(database: MongoDatabase): Eraser {
  const messages = new MessageEraser(database)
  return {
    operations: (batch, act) => eraseOperations(database, batch, act),
    messages: (place, page) => messages.read(place, page),
    eraseMessages: (place, found, act) => messages.erase(place, found, act),
    search: {
      operations: (page) => searchOperations(database, page),
      async newestRun(id) {
        const latest = await database.run(SEARCHING, () => database.collection(LATEST).findOne({ _id: id }))
        if (latest !== null) refuseNewerFormat('The newest run of a job', latest, LATEST_FORMAT)
        return latest?.job
      },
      async streams(page) {
        const $project = { format: 1, scope: 1, hasPosition: { $ne: ['$position', ''] } }
        const { rows, after } = await pageById<ProgressToErase>(database, [PROGRESS, PROGRESS_FORMAT], page, [
          { $project },
        ])
        const named = rows.filter(({ scope, hasPosition }) => hasPosition && scope.startsWith(page.scopeStart))
        return { found: named.map(({ _id: id, scope }) => ({ id, scope })), after }
      },
      eraseStream: (id, { actor, reason }) =>
        database.transaction('erasing a stream', async (session) => {
          const update = { $set: { position: '' }, $inc: { number: 1 } }
          const { matchedCount } = await database
            .collection(PROGRESS)
            .updateOne({ _id: id, position: { $ne: '' } }, update, { session })
          if (matchedCount === 1) await audit(database, session, [{ act: 'stream.erase', subject: id, actor, reason }])
          return matchedCount === 1
        }),
      async forgetActs() {
        await forgetActs(database)
        if (!(await removeOrphanedPieces(database))) return
        // They may be this customer's, so the report must not say `complete`.
        throw new OnceError('TOO_BUSY', 'Pieces of a large message have no owner yet, and may hold the data to erase', {
          hint: 'Repeat the erasure. If a crash has left the pieces, it removes them when they are an hour old.',
        })
      },
    },
  }
}

/** Forgets the former states of acts that can never be undone. The documents stay, so that `undo` still names its obstacle. */
async function forgetActs(database: MongoDatabase): Promise<void> {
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
