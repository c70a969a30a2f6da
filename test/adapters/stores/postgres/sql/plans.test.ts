/**
 * Plans: how each statement of the `.sql` files reaches our tables, compared with ./plans.txt. The plan is the generic one,
 * which a prepared statement may get whatever its values are. After a change, `npx vitest run test/adapters/stores/postgres/sql -u` writes the
 * file again, and its difference is reviewed like code.
 */
import pg from 'pg'
import { expect, onTestFinished, test } from 'vitest'
import { sqlFiles } from '../../../../../scripts/build/sql-modules.ts'
import { PURGE_BEGIN } from '../../../../../src/adapters/stores/postgres/retention/batch.ts'
import { migratedDatabase } from '../../../../support/database.ts'
import { fillTables, SMALL_TABLES } from './filled-tables.ts'

interface PlanNode {
  readonly 'Node Type': string
  readonly 'Relation Name'?: string
  readonly 'Index Name'?: string
  readonly 'Index Cond'?: string
  readonly Operation?: string
  readonly Plans?: readonly PlanNode[]
}

function shapeOf(node: PlanNode): string[] {
  const { 'Node Type': type, 'Relation Name': table, 'Index Name': index } = node
  const below = (node.Plans ?? []).flatMap(shapeOf)
  if (type === 'ModifyTable') return [`${node.Operation?.toLowerCase()} ${table}`, ...below]
  if (type === 'LockRows') return ['lock rows', ...below]
  if ((table ?? index)?.startsWith('pg_') === true) return below
  if (table !== undefined && SMALL_TABLES.includes(table)) return [`read ${table}`]
  if (index !== undefined) return [`${node['Index Cond'] === undefined ? 'walk' : 'search'} ${index}`, ...below]
  return type === 'Seq Scan' ? [`SCAN ALL OF ${table}`, ...below] : below
}

test('every statement reaches its tables by the recorded indexes', async () => {
  const database = await migratedDatabase()
  const client = new pg.Client({ connectionString: database.url })
  onTestFinished(async () => {
    await client.end()
    await database.drop()
  })
  await client.connect()
  await fillTables(client)
  // Our tables are small here. With this setting, which is usual on SSDs, their size does not decide against an index.
  await client.query('set random_page_cost = 1.1')

  const lines: string[] = []
  for (const { label, text } of [...sqlFiles().values()].flat()) {
    await client.query(label.startsWith('retention.') ? PURGE_BEGIN : 'begin')
    const { rows } = await client
      .query(`explain (generic_plan, format json) ${text.replaceAll(':schema', 'effectively_once')}`)
      .catch((cause: unknown) => Promise.reject(new Error(`${label} cannot be planned`, { cause })))
    await client.query('rollback')
    lines.push(`${label}: ${[...new Set(shapeOf(rows[0]['QUERY PLAN'][0].Plan))].sort().join(', ') || 'no table'}\n`)
  }
  await expect(lines.sort().join('')).toMatchFileSnapshot('./plans.txt')
})
