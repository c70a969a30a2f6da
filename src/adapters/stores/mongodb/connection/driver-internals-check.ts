/**
 * Driver internals check: whether the driver still uses the private members by which ../transaction/lent-session.ts learns of commands and conflicts.
 *
 * @module
 */

import { reportChangedLibrary } from '../../../../shared/changed-library-warning.ts'
import type { DriverDb, MongoSession } from '../driver-types.ts'

/** Members of the driver's session that its types hide. */
export interface Internals {
  readonly serverSession?: { readonly isDirty?: boolean }
  readonly client?: { readonly options?: { readonly metadata?: { readonly driver?: { readonly version?: string } } } }
  unpin?(options?: object): void
}

/** Runs one command in a session that notes the members which the driver reads. */
export async function withSessionCheck<T>(db: DriverDb, send: (session: MongoSession) => Promise<T>): Promise<T> {
  const session: MongoSession & Internals = db.client.startSession()
  const read = new Set<PropertyKey>()
  const get = (target: MongoSession, member: PropertyKey): unknown => {
    read.add(member)
    return Reflect.get(target, member)
  }
  try {
    const answer = await send(new Proxy(session, { get }))
    const fits = {
      isPinned: read.has('isPinned') && 'isPinned' in session,
      serverSession: read.has('serverSession') && typeof session.serverSession?.isDirty === 'boolean',
      unpin: typeof session.unpin === 'function',
    }
    const changed = Object.entries(fits).flatMap(([name, isFit]) => (isFit ? [] : [name]))
    if (changed.length > 0) {
      reportChangedLibrary(
        `MongoDB's driver has changed its sessions (${changed.join(', ')}), so with tx.session a late write may commit by itself, or the response to a caught conflict may be stored as final`,
      )
    }
    return answer
  } finally {
    await session.endSession()
  }
}
