/**
 * Orphaned pieces: parts of a large message that a crash has left without their document. Nothing shows whose they are.
 *
 * @module
 */

import type { MongoDatabase } from '../connection/call-runner.ts'
import { distinct } from '../connection/distinct.ts'
import { PIECES, QUARANTINE, WAITING } from '../inbox/documents.ts'

/** Pieces are written before their document, so a younger one may still get it. */
const STRAY_AFTER_MS = 3_600_000

/** @returns Whether pieces without a document are left, because they are too young. */
export async function removeOrphanedPieces(database: MongoDatabase): Promise<boolean> {
  const doing = 'removing stray pieces of messages'
  const pieces = database.collection(PIECES)
  const old = { storedAt: { $lte: new Date((await database.now()).getTime() - STRAY_AFTER_MS) } }
  const ids = await database.run(doing, () => distinct(pieces, '_id'))
  if (ids.length === 0) return false
  const ownerOf = (id: string) => id.slice(0, id.lastIndexOf('.'))
  const owns = { 'pieces.id': { $exists: true } }
  // An undo moves pieces from a waiting message to a quarantined one, so the two are read in this order.
  const owned = await database.run(doing, async () => [
    ...(await distinct(database.collection(WAITING), 'pieces.id', owns)),
    ...(await distinct(database.collection(QUARANTINE), 'pieces.id', owns)),
  ])
  const owners = new Set(owned)
  const strays = { _id: { $in: ids.filter((id) => !owners.has(ownerOf(id))) } }
  await database.run(doing, () => pieces.deleteMany({ ...strays, ...old }))
  return (await database.run(doing, () => pieces.findOne(strays, { projection: { _id: 1 } }))) !== null
}
