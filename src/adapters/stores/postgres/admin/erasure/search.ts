/**
 * The searches of the eraser on PostgreSQL.
 *
 * @module
 */

import type {
  ErasePage,
  EraseSearch,
  Found,
  Searched,
  StoredOperation,
} from '../../../../../contracts/store/admin/eraser.ts'
import type { PgClient, PgStatement } from '../../connection/driver-types.ts'
import type { StatementRunner } from '../../connection/statement-runner.ts'
import { withFamily } from '../../job/rows.ts'
import { statements } from './search.sql.ts'

type Row = Record<string, unknown>

export const FIRST_ID = '00000000-0000-0000-0000-000000000000'
export const LAST_ID = 'ffffffff-ffff-ffff-ffff-ffffffffffff'
/** Of one payload or outcome. It bounds the bytes of a page. */
const CONTENT_BYTES_MAX = 32_768

export function eraseSearch<C extends PgClient>(runner: StatementRunner<C>, schema: string): EraseSearch {
  const sql = statements(schema)
  const read = async (statement: PgStatement) => (await runner.ask(statement, 'searching for data to erase')).rows
  return {
    async operations(page) {
      const content = { withContent: page.withContent === true, bytesMax: CONTENT_BYTES_MAX, marks: page.marks ?? null }
      return foundIn(await read(sql.operations({ ...valuesOf(page), ...content })), page, toOperation)
    },
    newestRun: async (id) => (await read(sql.newestRun({ id })))[0]?.['id'] as string | undefined,
    streams: async (page) => foundIn(await read(sql.streams(valuesOf(page))), page, namesOf),
    async eraseStream(id, { actor, reason }) {
      return (await runner.change(sql.eraseStream({ id, actor, reason }), 'erasing a stream')).rows.length > 0
    },
    async forgetActs() {
      await runner.change(sql.forgetActs(), 'erasing the states before acts')
    },
  }
}

function valuesOf({ scopeStart, first = FIRST_ID, last = LAST_ID, limit, after }: Searched & ErasePage) {
  return { scopeStart, first: after ?? first, last, limit, after: after ?? null }
}

export function foundIn<One>(rows: readonly Row[], { limit }: ErasePage, convert: (row: Row) => One): Found<One> {
  const last = rows.at(-1)
  const after = last !== undefined && Number(last['seen']) === limit ? String(last['id']) : undefined
  return { found: rows.filter((row) => row['is_found'] === true).map(convert), after }
}

function namesOf(row: Row): Pick<StoredOperation, 'id' | 'scope'> {
  return { id: String(row['id']), scope: String(row['scope']) }
}

function toOperation(row: Row): StoredOperation {
  return {
    ...namesOf(row),
    kind: row['kind'] as string | null,
    isFinished: row['is_finished'] === true,
    isErased: row['is_erased'] === true,
    hasData: row['has_data'] === true,
    mayBeOldRun: row['may_be_old_run'] === true,
    startedBy: (row['started_by'] ?? undefined) as string | undefined,
    ...withFamily(row),
    digests: (row['digests'] ?? undefined) as Uint8Array | undefined,
    content: (row['content'] ?? undefined) as string | undefined,
  }
}
