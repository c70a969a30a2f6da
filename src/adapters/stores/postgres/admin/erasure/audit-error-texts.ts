/**
 * The error texts in the audit on PostgreSQL.
 *
 * @module
 */

import type { AuditedErrors } from '../../../../../contracts/store/admin/eraser.ts'
import { OnceError } from '../../../../../shared/errors.ts'
import { classify } from '../../connection/classify.ts'
import type { Connections } from '../../connection/connection-limiter.ts'
import type { PgClient, PgStatement } from '../../connection/driver-types.ts'
import { actError } from '../../connection/errors.ts'
import { StatementRunner } from '../../connection/statement-runner.ts'
import type { PostgresSettings } from '../../connection/store-settings.ts'
import { wireOf } from '../../connection/wire/strategies.ts'
import { statements } from './audit-error-texts.sql.ts'
import { foundIn } from './search.ts'

const DOING = 'erasing the error texts of the audit'
const BEGIN: readonly PgStatement[] = [
  { text: 'begin isolation level read committed' },
  { text: "set local lock_timeout = '2s'" },
]

export function auditedErrors<C extends PgClient>(
  connections: Connections<C>,
  settings: PostgresSettings,
): AuditedErrors {
  const runner = new StatementRunner(connections, settings)
  const sql = statements(settings.schema)
  return {
    async find(page) {
      const statement = sql.errorTexts({ limit: page.limit, after: page.after ?? 0 })
      return foundIn((await runner.ask(statement, 'searching the audit')).rows, page, (row) => ({
        operationId: (row['operation_id'] ?? undefined) as string | undefined,
        scope: (row['scope'] ?? undefined) as string | undefined,
      }))
    },
    async erase({ actor, reason }) {
      const all = [...BEGIN, sql.open(), sql.eraseErrorTexts({ actor, reason }), sql.close(), { text: 'commit' }]
      const send = async (client: C) => {
        for (const statement of all) await wireOf(client).one(statement)
      }
      await connections.use(settings.answerTimeoutMs, send, true).catch((cause: unknown) => {
        if (classify(cause) !== 'privilege') throw actError(cause, DOING, settings)
        // The usual hint asks for a GRANT, which does not help here.
        const hint = 'Connect as the owner of the tables, as for migrate.'
        throw new OnceError('STORE_UNAVAILABLE', `This role lacks the right for ${DOING}`, { cause, hint })
      })
    },
  }
}
