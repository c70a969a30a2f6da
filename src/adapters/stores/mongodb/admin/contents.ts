/**
 * The contents of messages on MongoDB. Loaded at its first use.
 *
 * @module
 */

import type { ContentStore } from '../../../../contracts/store/admin/message-contents.ts'
import { HeldMessages } from '../../documents/chunked-message-storage.ts'
import { toDelivery } from '../../documents/rows.ts'
import { adminCommand } from '../connection/admin-command.ts'
import type { MongoDatabase } from '../connection/call-runner.ts'
import { refuseNewerFormat } from '../connection/errors.ts'
import { QUARANTINE, WAITING } from '../inbox/documents.ts'
import { MongoHolding } from '../inbox/waiting-and-quarantine.ts'
import { MESSAGE_FORMAT, MESSAGES } from '../outbox/documents.ts'
import { audit } from '../schema/audit-log-documents.ts'
import type { CollectionDeclaration } from '../schema/collection-declaration.ts'

const READING = 'reading a message'

export function mongoContents(database: MongoDatabase): ContentStore {
  const held = new HeldMessages(new MongoHolding(database))
  const idsIn = async (collection: CollectionDeclaration, messageId: string, limit: number) => {
    const options = { projection: { _id: 1 }, sort: { _id: 1 }, limit }
    const found = await database.run(READING, () =>
      database.collection(collection).find<{ readonly _id: string }>({ messageId }, options).toArray(),
    )
    return found.map(({ _id }) => _id)
  }
  return {
    async sent(id, limit) {
      const found = await database.run(READING, () => database.collection(MESSAGES).find({ id }, { limit }).toArray())
      for (const message of found) refuseNewerFormat(`Message ${id}`, message, MESSAGE_FORMAT)
      return found.map(({ state, topic, payload, encoding, contentType, headers }) => {
        const content = { id, topic, payload, encoding, contentType, headers }
        return { ...content, state: state === 'pending' || state === 'parked' ? 'waiting' : state }
      })
    },
    async waiting(messageId, limit) {
      const rows = await Promise.all((await idsIn(WAITING, messageId, limit)).map((id) => held.read('waiting', id)))
      return rows.flatMap((row) =>
        row && row.reason !== 'quarantined'
          ? { markId: row.id, consumer: row.consumer, delivery: toDelivery(row), lastError: row.lastError }
          : [],
      )
    },
    quarantined: (messageId, limit) => idsIn(QUARANTINE, messageId, limit),
    audit: ({ subjects, actor: given, ...act }) =>
      database.run('writing the audit', async () => {
        const actor = given ?? (await userOf(database))
        const entries = subjects.map((subject) => ({ ...act, actor, subject }))
        await audit(database, undefined, entries)
      }),
  }
}

async function userOf({ db }: MongoDatabase): Promise<string> {
  const { authInfo } = await adminCommand(db, { connectionStatus: 1 })
  const { authenticatedUsers } = authInfo as { readonly authenticatedUsers: readonly { readonly user: string }[] }
  return authenticatedUsers[0]?.user ?? 'anonymous'
}
