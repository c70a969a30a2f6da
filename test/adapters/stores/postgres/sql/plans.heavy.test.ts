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

async function emptyDatabase(): Promise<pg.Client> {
  const database = await migratedDatabase()
  const client = new pg.Client({ connectionString: database.url })
  onTestFinished(async () => {
    await client.end()
    await database.drop()
  })
  await client.connect()
  return client
}

async function filledDatabase(): Promise<pg.Client> {
  const client = await emptyDatabase()
  await fillTables(client)
  // Our tables are small here. With this setting, which is usual on SSDs, their size does not decide against an index.
  await client.query('set random_page_cost = 1.1')
  return client
}

async function planOf(client: pg.Client, { label, text }: { label: string; text: string }): Promise<PlanNode> {
  await client.query(label.startsWith('retention.') ? PURGE_BEGIN : 'begin')
  const { rows } = await client
    .query(`explain (generic_plan, format json) ${text.replaceAll(':schema', 'effectively_once')}`)
    .catch((cause: unknown) => Promise.reject(new Error(`${label} cannot be planned`, { cause })))
  await client.query('rollback')
  return rows[0]['QUERY PLAN'][0].Plan
}

test('every statement reaches its tables by the recorded indexes', async () => {
  const client = await filledDatabase()
  const lines: string[] = []
  for (const { label, text } of [...sqlFiles().values()].flat()) {
    // A block of PL/pgSQL and a change of a table have no plan.
    if (/^(do|alter) /.test(text)) continue
    const plan = await planOf(client, { label, text })
    lines.push(`${label}: ${[...new Set(shapeOf(plan))].sort().join(', ') || 'no table'}\n`)
  }
  await expect(lines.sort().join('')).toMatchFileSnapshot('./plans.txt')
})

test('the prepared statements of jobs find their steps by key, also if they were planned before the first ANALYZE', async () => {
  const client = await emptyDatabase()
  const wide = (node: PlanNode): boolean =>
    (node['Relation Name'] === 'step' &&
      /^(Seq|Index)/.test(node['Node Type']) &&
      !/operation_id|provider_key/.test(node['Index Cond'] ?? '')) ||
    (node.Plans ?? []).some(wide)
  const labels: string[] = []
  for (const statement of [...sqlFiles().values()].flat()) {
    if (statement.label.startsWith('job.') && statement.prepared && wide(await planOf(client, statement)))
      labels.push(statement.label)
  }
  // The server avoids the GIN index of former keys while the table is small.
  expect(labels).toEqual(['job.effect'])
})

const QUEUES = ['outbox', 'outbox_parked', 'outbox_quarantine', 'inbox', 'inbox_waiting']
/** The first column of an index, and one that selects few rows. */
const NARROW = /^\(id = |^\(\((lane|consumer) = .*\((seq|ordering_key) = /

/** The indexes and tables of which a plan reads more than the rows that it names. */
function wideReads(node: PlanNode): string[] {
  const { 'Node Type': type, 'Relation Name': table = '', 'Index Name': index, 'Index Cond': condition = '' } = node
  const isOurs =
    index === undefined
      ? type === 'Seq Scan' && QUEUES.includes(table)
      : /^(outbox_(?!lane)|inbox_(?!quar))/.test(index)
  return [...(isOurs && !NARROW.test(condition) ? [index ?? table] : []), ...(node.Plans ?? []).flatMap(wideReads)]
}

test('statements of outbox and inbox find their rows by key, also after an ANALYZE of the emptied tables', async () => {
  const client = await filledDatabase()
  for (const table of QUEUES) {
    const name = `effectively_once.${table}`
    await client.query(`alter table ${name} set (autovacuum_enabled = off); delete from ${name}; analyze ${name}`)
  }
  const wide: Record<string, string> = {}
  for (const statement of [...sqlFiles().values()].flat().filter(({ label }) => /^(in|out)box\./.test(label))) {
    const reads = wideReads(await planOf(client, statement))
    if (reads.length > 0) wide[statement.label] = reads.sort().join(', ')
  }
  // These look for the first rows of a lane or consumer, or serve an operator.
  expect(wide).toMatchInlineSnapshot(`
    {
      "inbox.claim_suspect": "inbox_waiting_due",
      "inbox.hasten": "inbox_waiting_due",
      "inbox.list_waiting": "inbox_waiting_oldest",
      "inbox.put_back": "inbox_waiting_unhandled",
      "inbox.set_aside": "inbox_waiting_due",
      "outbox.due": "outbox_parked_due, outbox_parked_due",
      "outbox.lanes": "outbox_pkey",
      "outbox.pending": "outbox_parked_pkey, outbox_parked_pkey, outbox_pkey, outbox_pkey, outbox_quarantine_age",
      "outbox.quarantined": "outbox_quarantine",
      "outbox.read": "outbox_pkey",
      "outbox.read_large": "outbox_pkey",
      "outbox.read_past": "outbox_pkey, outbox_pkey",
      "outbox.settle_and_read": "outbox_pkey",
      "outbox.settle_to_history_and_read": "outbox_pkey",
      "outbox.stopped_keys": "outbox_parked_key, outbox_parked_key, outbox_quarantine_stops",
    }
  `)
})

test('the rows of a key and the due rows are found by their partial indexes, also after an ANALYZE that saw one row', async () => {
  const client = await emptyDatabase()
  const columns = 'lane, seq, id, topic, ordering_key, payload, encoding, content_type, headers, created_at'
  const message = "0, g, gen_random_uuid(), 't', md5(g::text), '{}', 'text', 'application/json', '{}', now()"
  for (const [table, own, values] of [
    ['outbox_parked', 'reason, next_at', "'refused', now()"],
    ['outbox_quarantine', 'reason, attempts, last_error, stops_key, history', "'invalid', 1, '', true, '{}'"],
  ]) {
    const name = `effectively_once.${table}`
    const insert = `insert into ${name} (${columns}, ${own}) select ${message}, ${values}`
    await client.query(`alter table ${name} set (autovacuum_enabled = off);
      ${insert} from generate_series(1, 1) g; analyze ${name}; ${insert} from generate_series(2, 3000) g`)
  }
  await client.query('set random_page_cost = 1.1')
  const labels = ['discard', 'due', 'quarantine', 'redrive', 'settle_parked'].map((name) => `outbox.${name}`)
  const wide: string[] = []
  for (const statement of [...sqlFiles().values()].flat().filter(({ label }) => labels.includes(label))) {
    for (const index of wideReads(await planOf(client, statement))) wide.push(`${statement.label}: ${index}`)
  }
  expect(wide).toEqual(['outbox.due: outbox_parked_due', 'outbox.due: outbox_parked_due'])
})
