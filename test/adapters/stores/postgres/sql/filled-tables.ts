/**
 * Fills our tables so that the planner chooses as it would in production. No value is random, and ANALYZE reads every
 * row of a table of this size, so the plans are the same in each run.
 */
import type pg from 'pg'

const ROWS = 10_000
/** Tables that stay small whatever the load. */
export const SMALL_TABLES: readonly string[] = ['control', 'migration', 'outbox_lane', 'outbox_slot', 'route', 'secret']

/** The value of a required column in row `n`. */
const BY_TYPE: Readonly<Record<string, string>> = {
  uuid: 'md5(n::text)::uuid',
  text: 'md5(n::text)',
  bytea: 'sha256(n::text::bytea)',
  bool: 'false',
  int2: '1',
  int4: '1',
  int8: 'n',
  timestamptz: `timestamptz '2100-01-01' + n * interval '1 second'`,
}
const AT = BY_TYPE['timestamptz'] as string
const unfinished = (value: string, otherwise = 'null'): string =>
  `case when n % 50 = 0 then ${value} else ${otherwise} end`
const EVENT = { lane: 'n % 16', ordering_key: 'n / 2', created_at: AT }
const MESSAGE = { consumer: 'n % 20', ordering_key: 'n / 2' }

/** Columns whose spread matters, or that a constraint restricts. Referenced tables come first. */
const TABLES: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  operation: {
    state: `(${unfinished(`'processing'`, `'succeeded'`)})::effectively_once.operation_state`,
    fingerprint_mode: `'canonical'`,
    created_at: AT,
    expires_at: unfinished(`'infinity'`, AT),
    due_at: unfinished(AT),
    kind: unfinished('n % 7'),
    kind_version: unfinished('1'),
  },
  step: { type: `'effect'`, state: `'done'`, provider_key: 'n', facts: 'n', reference_hash: 'n', id_hash: 'n' },
  job_event: {},
  job_latest: {},
  unaccounted: { found_at: AT, accounted_at: unfinished('null', AT) },
  progress: {},
  schedule: { kind: 'n % 7', is_listed: 'n % 500 = 0' },
  outbox: EVENT,
  outbox_kept: EVENT,
  outbox_parked: { ...EVENT, reason: `'behind'`, next_at: unfinished(AT) },
  outbox_quarantine: { ...EVENT, reason: `'poison'`, quarantined_at: AT },
  outbox_history: { ...EVENT, published_at: AT },
  inbox: {},
  inbox_body: {},
  inbox_waiting: { ...MESSAGE, reason: `'failed'` },
  inbox_quarantine: { ...MESSAGE, reason: `'refused'`, quarantined_at: AT },
  inbox_version: {},
  ledger_entry: {},
  ledger_movement: { account: 'n % 500', currency: `'EUR'` },
  undo: { at: AT, former: `'{}'` },
  audit: { at: AT },
}

export async function fillTables(client: pg.Client): Promise<void> {
  // Without triggers: the ledger refuses entries that do not balance.
  await client.query('set session_replication_role = replica')
  for (const [table, chosen] of Object.entries(TABLES)) {
    const { rows } = await client.query<{ column_name: string; udt_name: string }>(
      `select column_name, udt_name from information_schema.columns where table_schema = 'effectively_once'
       and table_name = $1 and is_nullable = 'NO' and column_default is null and is_identity = 'NO'`,
      [table],
    )
    const values = { ...Object.fromEntries(rows.map((row) => [row.column_name, BY_TYPE[row.udt_name]])), ...chosen }
    await client.query(
      `alter table effectively_once.${table} set (autovacuum_enabled = false);
       insert into effectively_once.${table} (${Object.keys(values).join()})
       select ${Object.values(values).join()} from generate_series(1, ${ROWS}) n;
       analyze effectively_once.${table}`,
    )
  }
  await client.query('reset session_replication_role')
}
