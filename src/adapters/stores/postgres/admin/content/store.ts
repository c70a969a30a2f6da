/**
 * The contents of messages on PostgreSQL. Loaded at its first use.
 *
 * @module
 */

import type { ContentStore, SentContent } from '../../../../../contracts/store/admin/message-contents.ts'
import type { Connections } from '../../connection/connection-limiter.ts'
import type { PgClient, PgStatement } from '../../connection/driver-types.ts'
import { StatementRunner } from '../../connection/statement-runner.ts'
import type { PostgresSettings } from '../../connection/store-settings.ts'
import { toKeptDelivery } from '../../inbox/rows.ts'
import { statements } from './content.sql.ts'

export function contentStore<C extends PgClient>(
  connections: Connections<C>,
  settings: PostgresSettings,
): ContentStore {
  const runner = new StatementRunner(connections, settings)
  const sql = statements(settings.schema)
  const read = async (statement: PgStatement) => (await runner.ask(statement, 'reading a message')).rows
  return {
    sent: async (id, limit) =>
      (await read(sql.sent({ id, limit }))).map((row) => ({
        id,
        state: row['state'] as SentContent['state'],
        topic: String(row['topic']),
        payload: String(row['payload']),
        encoding: String(row['encoding']),
        contentType: String(row['content_type']),
        headers: String(row['headers']),
      })),
    waiting: async (messageId, limit) =>
      (await read(sql.waiting({ messageId, limit }))).map((row) => ({
        markId: String(row['id']),
        consumer: String(row['consumer']),
        delivery: toKeptDelivery(row),
        lastError: row['last_error'] as string | null,
      })),
    quarantined: async (messageId, limit) =>
      (await read(sql.quarantined({ messageId, limit }))).map((row) => String(row['id'])),
    async audit(act) {
      await runner.ask(sql.audit({ ...act, actor: act.actor ?? null }), 'writing the audit log')
    },
  }
}
