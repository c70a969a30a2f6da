/** Plans of the statements in the hot path: pending rows are found through the key, never by scanning history. */
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import * as operator from '../../../src/adapters/stores/postgres/outbox/operator.sql.ts'
import { statements } from '../../../src/adapters/stores/postgres/outbox/rows.sql.ts'
import type { SqlStatement } from '../../../src/shared/sql-statement.ts'
import { type Bench, openBench, SCHEMA } from '../../support/scenes/relay.ts'
import { sized } from '../../support/sized.ts'

let bench: Bench
beforeAll(async () => {
  bench = await openBench()
})
afterAll(() => bench.close())

interface Node {
  readonly 'Node Type': string
  readonly 'Relation Name'?: string
  readonly 'Index Name'?: string
  readonly 'Index Cond'?: string
  readonly 'Sort Key'?: readonly string[]
  readonly Plans?: readonly Node[]
}

const nodes = (node: Node): Node[] => [node, ...(node.Plans ?? []).flatMap(nodes)]

/** The generic plan, which a prepared statement ends up using for all values. */
async function plan(name: string, { text, values }: SqlStatement): Promise<Node[]> {
  const client = await bench.pool.connect()
  try {
    await client.query('set plan_cache_mode = force_generic_plan')
    await client.query(`prepare ${name} as ${text}`)
    const literals = values.map((value) => client.escapeLiteral(String(value))).join(', ')
    const { rows } = await client.query(`explain (format json) execute ${name} (${literals})`)
    const [{ Plan: root }] = rows[0]['QUERY PLAN'] as [{ Plan: Node }]
    return nodes(root)
  } finally {
    client.release(true)
  }
}

test('R26, I13: with many published messages the backlog is read through outbox_pkey, and history is not touched', {
  timeout: 120_000,
}, async () => {
  const message = `0, g, gen_random_uuid(), 'order.created.v1', 'k' || g % 100, '{}', 'text', 'application/json', '{}'`
  const published = sized(50_000, 150_000, 1_000_000)
  const columns = 'lane, seq, id, topic, ordering_key, payload, encoding, content_type, headers'
  await bench.pool.query(
    `insert into ${SCHEMA}.outbox_history (${columns}, created_at) select ${message}, now() from generate_series(1, ${published}) g`,
  )
  await bench.pool.query(
    `insert into ${SCHEMA}.outbox (${columns}) overriding system value select ${message} from generate_series(1000001, 1020000) g`,
  )
  await bench.pool.query('analyze')
  const sql = statements(SCHEMA)
  const reading = {
    lane: 0,
    lowWaterMark: 0,
    inFlight: '{[1000001,1000002]}',
    limit: 1_000,
    bytesMax: 33_554_432,
    rowBytesMax: 32_768,
  }
  for (const name of ['read', 'readLarge'] as const) {
    const found = await plan(name, sql[name](reading))
    const tables = found.filter((node) => node['Relation Name'] !== undefined)
    expect(tables.map((node) => node['Index Name'])).toEqual(['outbox_pkey'])
    expect(found.some((node) => node['Node Type'] === 'Sort' && node === found[0])).toBe(false)
  }
  const lease = { lane: 0, owner: '00000000-0000-4000-8000-000000000000', fence: 1, server: null, leaseMs: 30_000 }
  const settling = { ...lease, seqs: '{1000001,1000002}', progress: true }
  const settled = await plan('settle', sql.settle(settling))
  expect(
    settled.filter((node) => node['Node Type'].includes('Seq Scan')).map((node) => node['Relation Name']),
  ).not.toContain('outbox')
  expect(settled.map((node) => node['Relation Name'])).not.toContain('outbox_history')
  const onward = await plan('onward', sql.settleAndRead({ ...settling, ...reading }))
  expect(
    onward
      .filter((node) => node['Relation Name'] === 'outbox' && 'Index Name' in node)
      .map((node) => node['Index Name']),
  ).toEqual(['outbox_pkey', 'outbox_pkey'])
  const walks = onward.filter((node) => /Seq Scan|Sort/.test(node['Node Type']))
  expect(walks.map((node) => node['Relation Name']).filter((name) => name !== 'outbox_lane')).toEqual([])
  const { rows } = await bench.pool.query(`explain (format json) ${operator.statements(SCHEMA).pending().text}`)
  const [{ Plan: root }] = rows[0]['QUERY PLAN'] as [{ Plan: Node }]
  expect(nodes(root).map((node) => node['Relation Name'])).not.toContain('outbox_history')
})

test('a backlog that no ANALYZE has seen is read in the order of its index, also by a plan made for the limit', async () => {
  const own = await openBench()
  onTestFinished(() => own.close())
  await own.pool.query(`
    alter table ${SCHEMA}.outbox set (autovacuum_enabled = off);
    insert into ${SCHEMA}.outbox (lane, id, topic, payload, encoding, content_type, headers)
    select 0, gen_random_uuid(), 't', '{}', 'text', 'application/json', '{}' from generate_series(1, 20000)`)
  const sql = statements(SCHEMA)
  const lease = { lane: 0, owner: '00000000-0000-4000-8000-000000000000', fence: 1, server: null, leaseMs: 30_000 }
  const reading = { lowWaterMark: 0, inFlight: '{}', limit: 1_000, bytesMax: 1, rowBytesMax: 1, topics: '{a}' }
  const given = { ...lease, ...reading, seqs: '{1}', progress: true }
  for (const name of ['read', 'readLarge', 'readPast', 'settleAndRead'] as const) {
    const { text, values } = sql[name](given)
    const { rows } = await own.pool.query(`explain (format json) ${text}`, [...values])
    const [{ Plan: root }] = rows[0]['QUERY PLAN'] as [{ Plan: Node }]
    const sorted = nodes(root).filter((node) => String(node['Sort Key']).includes('seq'))
    // Rows that are fetched by their numbers are within the limit already.
    const scans = sorted
      .flatMap((node) => node.Plans ?? [])
      .filter((node) => !node['Index Cond']?.includes('seq = ANY'))
    expect(
      scans.filter((node) => node['Relation Name'] === 'outbox'),
      name,
    ).toEqual([])
  }
})
