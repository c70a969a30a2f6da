/** The check of a new server beside a dump, many jobs, a time limit, timed workers and the last release. */
import pg from 'pg'
import { expect, onTestFinished, test, vi } from 'vitest'
import { codeOf, PREVIOUS } from '../../../../support/released-code.ts'
import { ask, openShop, raised, settled, stopped, UNTIL } from '../../../../support/scenes/lost-commits.ts'
import { startStandby, takeBackup } from '../../../../support/services/standby.ts'

vi.setConfig({ testTimeout: 300_000 })

const MARKED = `select count(*)::int from effectively_once.step where name = '#restored'`
const copies = (count: number) => `
  insert into effectively_once.operation
  select copy.* from (select to_jsonb(job) from effectively_once.operation job where kind = 'later') one (fields),
    generate_series(1, ${count}) n,
    jsonb_populate_record(null::effectively_once.operation, fields || jsonb_build_object('id', md5(n::text))) copy`

test('after a restore, the check marks 30,000 jobs and as many events under a query_timeout of one second', async () => {
  const { primary, url, start, letters, moveTo } = await openShop()
  const before = start()
  await before.once.define('later', { key: (id: string) => id, handler() {} }).add('first')
  await ask(primary, copies(29_999))
  for (let part = 0; part < 30; part++) {
    const events = Array.from({ length: 1_000 }, () => ({ topic: 'news', payload: null }))
    await before.once.transaction({ scope: 'news', key: `part-${part}`, payload: null }, ({ outbox }) =>
      outbox.add(events).then(() => null),
    )
  }
  await before.end()
  const restored = stopped(await (await takeBackup(primary)).restore('point-in-time'))
  moveTo(restored)

  const after = start(url, { query_timeout: 1_000 })
  await after.once.work()
  await vi.waitUntil(async () => (await ask(restored, 'select effectively_once.server_is_open() as is'))[0].is, {
    timeout: 240_000,
  })
  expect(await ask(restored, MARKED)).toEqual([{ count: 30_000 }])
  expect(await ask(restored, 'select count(*)::int from effectively_once.doubt')).toEqual([{ count: 60_000 }])
  await after.letter.add('ann')
  expect([await settled(restored), letters]).toEqual([['succeeded'], ['ann']])
})

test('beside a dump, the check ends and writes no sleeping job', async () => {
  const { primary, start, letters, moveTo } = await openShop()
  const standby = stopped(await startStandby(primary))
  const shop = start()
  await shop.once.define('later', { key: (id: string) => id, handler() {} }).add('first', { delayMs: 86_400_000 })
  await ask(primary, copies(20_000))
  await shop.once.work()
  await raised(primary)
  await standby.lag()
  const dump = new pg.Client(standby.url).on('error', () => {})
  await dump.connect()
  onTestFinished(() => dump.end())
  const [{ names }] = await ask(
    standby,
    `select string_agg('effectively_once.' || tablename, ', ') as names from pg_tables where schemaname = 'effectively_once'`,
  )
  await dump.query(`begin isolation level repeatable read read only; lock table ${names} in access share mode`)
  await shop.write()
  await raised(primary)
  await standby.promote()
  moveTo(standby)

  await vi.waitUntil(() => shop.warnings.length > 0, UNTIL)
  await shop.letter.add('ann')
  expect([await settled(standby), letters]).toEqual([['succeeded'], ['ann']])
  expect(
    await ask(
      standby,
      `${MARKED} and operation_id in (select id from effectively_once.operation where kind = 'later')`,
    ),
  ).toEqual([{ count: 0 }])
})

test('if workers run only for a time, a job that waited in the window is in doubt', async () => {
  const { primary, start, moveTo } = await openShop()
  const standby = stopped(await startStandby(primary))
  const shop = start()
  const later = shop.once.define('later', { key: (id: string) => id, handler: (op) => op.sleep('month', 86_400_000) })
  await later.add('first')
  await shop.once.work({ forMs: 2_000 })
  await shop.write()
  await raised(primary)
  await standby.lag()
  await shop.write()
  await raised(primary)
  await standby.promote()
  moveTo(standby)

  await shop.write()
  await shop.once.work()
  await expect.poll(() => ask(standby, MARKED), UNTIL).toEqual([{ count: 1 }])
})

test('a check that waits for a dead process is named by health and list, which blame no worker', async () => {
  const { primary, start, moveTo } = await openShop()
  const standby = stopped(await startStandby(primary))
  const shop = start()
  await shop.letter.add('ann')
  await raised(primary)
  await ask(
    primary,
    'insert into effectively_once.server_writer select gen_random_uuid(), started_ms, 1, at from effectively_once.server_writer',
  )
  await standby.lag()
  await shop.write()
  await raised(primary)
  await standby.promote()
  moveTo(standby)

  await shop.write()
  const working = await shop.once.work()
  await vi.waitUntil(() => working.health().reason === 'SERVER_CHECK', UNTIL)
  expect(await shop.once.health()).toMatchObject({ ready: true, serverCheckMs: expect.any(Number) })
  const { standstills, findings = [] } = await shop.once.admin.standstills({ stillMs: 0 })
  expect([standstills, findings.map(({ state }) => state)]).toEqual([[], ['commits-lost', 'server-check']])
  expect(await settled(standby)).toEqual(['unknown'])
  expect(working.health().reason).toBeUndefined()
})

test('workers of the last release check a migrated database, and count as processes that have not reported', async () => {
  const { primary, start, letters, moveTo, cutOff } = await openShop(await codeOf(PREVIOUS))
  const standby = stopped(await startStandby(primary))
  const shop = start()
  const order = () =>
    shop.once.transaction(
      { scope: 'shop', key: 'tap-7f3a', payload: null },
      async () => void (await shop.letter.add('lost')),
    )
  await shop.once
    .define('later', { key: (id: string) => id, handler: (op) => op.sleep('month', 86_400_000) })
    .add('first')
  await shop.once.work()
  await vi.waitUntil(async () => (await shop.once.admin.jobs({ state: 'waiting' })).jobs.length === 1, UNTIL)
  await shop.letter.add('kept')
  await settled(primary)
  await raised(primary)
  await standby.lag()
  await order()
  await settled(primary)
  cutOff()
  await standby.promote()
  moveTo(standby)

  await vi.waitUntil(() => shop.warnings.length > 0, UNTIL)
  await order()
  await shop.letter.add('new')
  expect([await settled(standby), letters]).toEqual([
    ['succeeded', 'unknown', 'succeeded'],
    ['kept', 'lost', 'new'],
  ])
  expect(
    await ask(
      standby,
      `${MARKED} and operation_id in (select id from effectively_once.operation where kind = 'later')`,
    ),
  ).toEqual([{ count: 1 }])
})
