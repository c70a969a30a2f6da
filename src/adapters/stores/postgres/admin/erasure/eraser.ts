/**
 * The eraser on PostgreSQL. Loaded at its first use.
 *
 * @module
 */

import type {
  ErasedOperations,
  ErasePage,
  Eraser,
  MessagePage,
  MessagePlace,
  StoredMessage,
} from '../../../../../contracts/store/admin/eraser.ts'
import type { Connections } from '../../connection/connection-limiter.ts'
import type { PgClient, PgStatement } from '../../connection/driver-types.ts'
import { StatementRunner } from '../../connection/statement-runner.ts'
import type { PostgresSettings } from '../../connection/store-settings.ts'
import { auditedErrors } from './audit-error-texts.ts'
import { statements } from './eraser.sql.ts'
import { eraseSearch, FIRST_ID, LAST_ID } from './search.ts'

type Row = Record<string, unknown>

/** A page of messages ends after this many bytes. */
const BYTES_MAX = 8_388_608
/** Blocks of the history in one page. */
const BLOCKS = 64

export function eraser<C extends PgClient>(connections: Connections<C>, settings: PostgresSettings): Eraser {
  const runner = new StatementRunner(connections, settings)
  const sql = statements(settings.schema)
  const read = async (statement: PgStatement) => (await runner.ask(statement, 'reading messages to erase')).rows

  function keyed(place: Exclude<MessagePlace, 'history' | 'results'>, { limit, after }: ErasePage): PgStatement {
    const size = { limit, bytesMax: BYTES_MAX }
    if (place === 'waiting') return sql.waiting({ ...size, first: after ?? FIRST_ID, after: after ?? null })
    if (place !== 'outbox') return sql[place]({ ...size, after: after ?? 0 })
    const [lane = -1, seq = 0] = after?.split('/') ?? []
    return sql.outbox({ ...size, lane, seq })
  }

  async function history({ limit, after = '(0,0)' }: ErasePage): Promise<MessagePage> {
    const end = Number.parseInt(after.slice(1), 10) + BLOCKS
    const before = `(${end},0)`
    const table = `${settings.schema}.outbox_history`
    const rows = await read(sql.history({ limit, after, before, table, bytesMax: BYTES_MAX }))
    const page = pageOf(rows.filter((row) => row['place'] !== null))
    return page.after === undefined && end < Number(rows[0]?.['blocks']) ? { ...page, after: before } : page
  }

  async function results({ limit, after }: ErasePage): Promise<MessagePage> {
    const rows = await read(sql.results({ limit, first: after ?? FIRST_ID, after: after ?? null, bytesMax: BYTES_MAX }))
    return {
      messages: rows.filter((row) => row['result'] !== null).map(toResult),
      after: rows.at(-1)?.['place'] as string | undefined,
    }
  }

  return {
    search: eraseSearch(runner, settings.schema),
    auditedErrors: auditedErrors(connections, settings),
    async operations({ scope, id, limit, after }, act) {
      const ids = { first: after ?? id ?? FIRST_ID, last: id ?? LAST_ID, after: after ?? null }
      const statement = sql.operations({ ...ids, scope, limit, actor: act?.actor ?? null, reason: act?.reason ?? null })
      const [row = {}] = (await runner.change(statement, 'erasing operations')).rows
      return {
        erased: Number(row['erased']),
        left: JSON.parse(String(row['remaining'])) as ErasedOperations['left'],
        after: Number(row['seen']) < limit ? undefined : String(row['after']),
      }
    },
    async messages(place, page) {
      if (place === 'results') return await results(page)
      return place === 'history' ? await history(page) : pageOf(await read(keyed(place, page)))
    },
    async eraseMessages(place, messages, { actor, reason }) {
      const values = { places: messages.map(({ row }) => row), ids: messages.map(({ id }) => id), actor, reason }
      const statement = { history: sql.emptyHistory, discarded: sql.deleteDiscarded, results: sql.emptyResults }[place](
        values,
      )
      return Number((await runner.change(statement, 'erasing messages')).rows[0]?.['erased'])
    },
  }
}

/** A page may have been cut by its bytes, so only an empty one is the last. */
function pageOf(rows: readonly Row[]): MessagePage {
  const messages = rows.map(toMessage)
  return { messages, after: messages.at(-1)?.row }
}

function toResult(row: Row): StoredMessage {
  const id = String(row['message_id'])
  const named = { row: String(row['place']), id, messageId: id, orderingKey: undefined, isQuarantined: false }
  return { ...named, of: 'result', content: String(row['result']), waits: row['waits'] === true }
}

function toMessage(row: Row): StoredMessage {
  const text = (name: string) => String(row[name])
  const optional = (name: string) => (typeof row[name] === 'string' ? row[name] : undefined)
  const id = text('id')
  const named = {
    row: text('place'),
    id,
    orderingKey: optional('ordering_key'),
    isQuarantined: row['quarantined'] === true,
  }
  const markId = optional('mark_id')
  if (markId !== undefined) {
    const content = { transport: text('transport'), body: row['body'] as Uint8Array }
    return { ...named, of: 'inbox', messageId: optional('message_id'), markId, content }
  }
  const content = {
    id,
    topic: text('topic'),
    encoding: text('encoding'),
    headers: text('headers'),
    payload: text('payload'),
  }
  return { ...named, of: 'outbox', messageId: id, content }
}
