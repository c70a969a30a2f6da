/** Row security on our tables: the same results, or a refusal that names it. */
import { expect, test } from 'vitest'
import { add, application, eachOf, relayOf } from './moves.ts'

const ENABLE = eachOf('r', 'alter table %s enable row level security')
const REFUSAL = { code: 'SCHEMA_MISSING', message: expect.stringMatching(/Row-level security.*CREATE POLICY/s) }

test.each([
  ['every table', ENABLE],
  ['every table but the versions', `${ENABLE}; alter table effectively_once.migration disable row level security`],
])('with row security on %s, no part starts and no question gets an empty answer', async (_name, enable) => {
  const { root, once } = await application()
  await root.query(enable)
  const { relay, broker } = await relayOf(once)
  const kind = once.define('kind', { handler: async () => {} })
  for (const call of [
    () => once.check(),
    () => once.migrate(),
    () => relay.start(),
    () => once.consumer({ name: 'c', source: broker.source('q'), handle: async () => {} }).start(),
    () => once.listen({ mail: { topics: ['t'], handle: async () => {} } }),
    () => once.worker({ kinds: [kind] }).start(),
    () => once.schedule('s', { everyMs: 60_000, kind, payload: null }).start(),
    () => once.admin.purge(),
    () => once.admin.standstills(),
    () => once.admin.unfinished(),
    () => once.admin.quarantined(),
  ])
    await expect(call(), String(call)).rejects.toMatchObject(REFUSAL)
})

test('I1: a record that a policy hides does not let its work start again', async () => {
  const { root, once } = await application()
  let runs = 0
  const calls = [
    () =>
      once.transaction({ scope: 's', key: 'a', payload: null }, async ({ tx }) => {
        await tx.query('select 1')
        runs += 1
      }),
    () =>
      once.run({ scope: 's', key: 'b', payload: null }, async () => {
        runs += 1
      }),
  ]
  for (const call of calls) await call()
  await root.query(`alter table effectively_once.operation enable row level security;
    create policy tenant on effectively_once.operation using (scope = 'other') with check (true)`)
  for (const call of calls) await expect(call()).rejects.toMatchObject(REFUSAL)
  expect(runs).toBe(2)
})

test('policies that allow every row change nothing, and a running relay reports a restriction', async () => {
  const { root, role, once } = await application()
  await root.query(`${ENABLE}; ${eachOf('r', `create policy all_rows on %s to ${role} using (true)`)}`)
  await once.check()
  await add(once, 1)
  const { relay, sent } = await relayOf(once)
  await relay.start()
  await expect.poll(() => sent, { timeout: 30_000 }).toEqual([1])
  await root.query(`create policy some_rows on effectively_once.outbox as restrictive using (topic = 'other')`)
  await expect
    .poll(() => relay.health(), { timeout: 30_000 })
    .toMatchObject({ state: 'storeUnavailable', cause: REFUSAL.message, pending: undefined })
})

test('row security on the tables of the application in the same schema refuses nothing', async () => {
  const { root, role, once } = await application()
  const ours = await root.query(`select string_agg(tablename, ', ' order by tablename) as names
    from pg_tables where schemaname = 'effectively_once' and tablename not in ('process', 'repeat', 'server_report', 'server_start', 'server_writer')`)
  await root.query(`create table effectively_once.outbox_mails (tenant text);
    alter table effectively_once.outbox_mails enable row level security;
    grant select on effectively_once.outbox_mails to ${role}`)
  await once.check()
  await (await relayOf(once)).relay.start()
  await root.query(ENABLE)
  await expect(once.admin.purge()).rejects.toThrow(`(${ours.rows[0].names})`)
})

test('a policy of the ledger that binds its owner and needs a tenant does not prevent a start', async () => {
  const { root, role, once } = await application()
  await root.query(`alter function effectively_once.has_sequence_behind owner to ${role};
    grant select on all sequences in schema effectively_once to ${role};
    alter table effectively_once.ledger_entry owner to ${role}, enable row level security, force row level security;
    create policy tenant on effectively_once.ledger_entry using (note = current_setting('app.tenant'))`)
  await expect(once.check()).resolves.toBeUndefined()
})
