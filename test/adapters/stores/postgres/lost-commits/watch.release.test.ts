/** The rarer fail-overs, restores, restarts and moves. ./new-server.heavy.test.ts has the usual ones. */
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import connect from 'postgres'
import { expect, onTestFinished, test, vi } from 'vitest'
import { postgresJs } from '../../../../../src/adapters/stores/postgres-js/index.ts'
import type { Store } from '../../../../../src/contracts/store/store.ts'
import { memoryBroker } from '../../../../../tools/memory/broker/index.ts'
import { rewind } from '../../../../domain/schedule/stored/rewind.ts'
import { hourly } from '../../../../domain/schedule/stored/stored.cases.ts'
import {
  ask,
  openShop,
  raised,
  settled,
  startPrimary,
  stopped,
  UNTIL,
} from '../../../../support/scenes/lost-commits.ts'
import { canStartPgBouncer, startPgBouncer } from '../../../../support/services/pgbouncer.ts'
import { startStandby, takeBackup } from '../../../../support/services/standby.ts'
import { doctor } from '../../../../tools/cli/doctor.ts'

vi.setConfig({ testTimeout: 120_000 })
const BY = { actor: 'ann', reason: 'compared' }

test('a fail-over with lag is one warning in each process and one entry, whose window has the lost commits', async () => {
  const { primary, url, start, processOn, moveTo } = await openShop()
  const standby = stopped(await startStandby(primary))
  const pooler = canStartPgBouncer ? stopped(await startPgBouncer(url)) : undefined
  const sql = connect(url)
  onTestFinished(() => sql.end())
  const [busy, idle] = [[start(), start(pooler?.through(url)), processOn(postgresJs(sql) as Store<unknown>)], start()]
  const all = [...busy, idle]
  await standby.lag()
  await Promise.all(all.map((one) => one.write()))
  await raised(primary, all.length)
  const [lost] = await ask(primary, 'select min(created_at), max(created_at) from effectively_once.operation')
  await standby.promote()
  moveTo(standby)

  await Promise.all(busy.map((one) => one.write()))
  await vi.waitUntil(() => all.every(({ warnings }) => warnings.length > 0), UNTIL)
  const [loss, ...more] = await start().losses()
  expect(more).toEqual([])
  expect(Date.parse(loss?.from ?? '')).toBeLessThanOrEqual(lost.min.getTime())
  expect(Date.parse(loss?.to ?? '')).toBeGreaterThan(lost.max.getTime())
  for (const { warnings } of all) expect(warnings).toEqual([expect.stringContaining(`from ${loss?.from} to `)])
})

test('a promotion that no process has survived is listed as a possible loss, and stops no job', async () => {
  const { primary, start, letters, moveTo } = await openShop()
  const standby = stopped(await startStandby(primary))
  const before = start()
  await before.letter.add('ann')
  await raised(primary)
  await before.end()
  await standby.caughtUp()
  await standby.promote()
  moveTo(standby)

  const after = start()
  expect(await after.losses()).toMatchObject([{ possible: true }])
  await expect(after.once.admin.restored({ skipSequences: 9, confirm: true, ...BY })).rejects.toThrow('needs fromMs')
  await after.once.work()
  expect([await settled(standby), letters]).toEqual([['succeeded'], ['ann']])
  const losses = await after.losses()
  expect([losses, after.warnings]).toMatchObject([[{ possible: true }], [expect.stringContaining('may have lost')]])
  expect(await after.once.admin.accountFor({ lostUntil: losses[0]?.to ?? '' }, BY)).toBe('accounted')
  expect(await after.losses()).toEqual([])
})

test.for([
  { lags: false, survives: true, state: 'succeeded' },
  { lags: true, survives: true, state: 'unknown' },
  { lags: false, survives: false, state: 'unknown' },
])('a standby that is rebooted after its promotion, as on RDS: %o', async ({ lags, survives, state }) => {
  const { primary, start, moveTo, cutOff } = await openShop()
  const standby = stopped(await startStandby(primary))
  const shop = start()
  await shop.letter.add('ann')
  if (lags) await standby.lag()
  await shop.write()
  await raised(primary)
  if (!survives) await shop.end()
  cutOff()
  if (!lags) await standby.caughtUp()
  await standby.promote()
  const rebooted = stopped(await standby.reboot())
  moveTo(rebooted)

  const worker = survives ? shop : start()
  await vi.waitFor(() => worker.once.work(), UNTIL)
  expect(await settled(rebooted)).toEqual([state])
  expect(await worker.losses()).toHaveLength(state === 'unknown' ? 1 : 0)
})

test('a surviving process proves the restore of a snapshot, which looks like a restart', async () => {
  const { primary, start, letters, moveTo } = await openShop()
  const shop = start()
  await shop.letter.add('ann')
  const backup = await takeBackup(primary)
  await shop.once.work()
  await settled(primary)
  const restored = stopped(await backup.restore('snapshot'))
  moveTo(restored)
  expect([await settled(restored), letters]).toEqual([['unknown'], ['ann']])
  expect([shop.warnings.length, (await shop.losses()).length]).toEqual([1, 1])
})

test('a server that hides its timeline, as Aurora does, still shows a loss by its data, and doctor names the limit', async () => {
  const { primary, url, start, letters, moveTo } = await openShop()
  expect((await doctor(url)).out).toMatch(/^Passed: .*report of lost commits/m)
  await ask(primary, 'alter function pg_catalog.pg_current_wal_lsn rename to hidden')
  await primary.restart()
  const shop = start()
  await shop.letter.add('ann')
  expect((await doctor(url)).out).toContain('Not checked: report of lost commits. The server hides its timeline')
  const copy = await takeBackup(primary)
  await shop.once.work()
  await settled(primary)
  expect(await shop.losses()).toEqual([])
  const restored = stopped(await copy.restore('point-in-time'))
  moveTo(restored)
  expect([await settled(restored), letters]).toEqual([['unknown'], ['ann']])
})

test('a crash, a purged counter and a move to a fresh database report nothing', async () => {
  const { primary, start, moveTo } = await openShop()
  const shop = start()
  await shop.write()
  await raised(primary)
  const pid = Number.parseInt(await readFile(join(primary.dataDir, 'postmaster.pid'), 'utf8'), 10)
  process.kill(pid, 'SIGQUIT')
  await vi.waitFor(() => expect(() => process.kill(pid, 0)).toThrow(), UNTIL)
  await primary.start()
  await shop.write()
  await raised(primary)

  const dayAgo = `(extract(epoch from now() - interval '25 hours') * 1000)::bigint`
  await ask(primary, `update effectively_once.server_start set seen_at = now() - interval '2 days'`)
  const purged = `select r_loss from effectively_once.server_raise(gen_random_uuid(),
    (select min(started_ms) from effectively_once.server_start), 7, ${dayAgo}, '[]', true)`
  expect([await ask(primary, purged), await shop.losses()]).toEqual([[{ r_loss: null }], []])

  const fresh = await startPrimary()
  moveTo(fresh)
  await shop.write()
  await raised(fresh)
  expect([shop.warnings, await shop.losses()]).toEqual([[], []])
})

test('the retry of a request takes its operation over only after the check, and repeats no call', async () => {
  const { primary, start, letters, moveTo } = await openShop()
  const send = ({ once }: ReturnType<typeof start>, fails = false) =>
    once.run({ scope: 'shop', key: 'ann', payload: null }, (op) => {
      if (fails) throw new Error('not yet')
      return op.effect('post', { request: 'ann', delivery: 'at-most-once', call: () => ({ id: letters.push('ann') }) })
    })
  const before = start()
  await expect(send(before, true)).rejects.toThrow('not yet')
  const backup = await takeBackup(primary)
  await send(before)
  await before.end()
  moveTo(stopped(await backup.restore('point-in-time')))
  await expect(send(start())).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN' })
  expect(letters).toEqual(['ann'])
})

test('a restore can be accepted before any claim, and is listed again when a claim puts its calls in doubt', async () => {
  const { primary, start, moveTo } = await openShop()
  const restored = stopped(await (await takeBackup(primary)).restore('point-in-time'))
  moveTo(restored)
  const shop = start()
  const [loss] = await shop.losses()
  expect(await shop.once.admin.accountFor({ lostUntil: loss?.to ?? '' }, BY)).toBe('accounted')
  expect(await shop.losses()).toEqual([])
  await shop.letter.add('ann')
  await shop.once.work()
  expect([await settled(restored), (await shop.losses()).length]).toEqual([['unknown'], 1])
})

test('after `restored`, the first claim does not put the calls in doubt again', async () => {
  const { primary, start, moveTo } = await openShop()
  const restored = stopped(await (await takeBackup(primary)).restore('point-in-time'))
  moveTo(restored)
  const shop = start()
  await shop.once.admin.restored({ fromMs: Date.now() - 60_000, toMs: Date.now(), confirm: true, ...BY })
  await shop.letter.add('ann')
  await shop.once.work()
  expect(await settled(restored)).toEqual(['succeeded'])
})

test('the check of a restored server puts the due tick of a stored schedule in doubt', async () => {
  const { primary, start, moveTo, letters } = await openShop()
  const before = start()
  const { cron, before: agoMs } = hourly()
  await before.letter.schedule('hourly', { cron, payload: 'ann' })
  await rewind(before.once, before.letter.name, agoMs(1))
  const restored = stopped(await (await takeBackup(primary)).restore('point-in-time'))
  moveTo(restored)
  await start().once.work()
  const jobs = 'select from effectively_once.operation where kind is not null'
  await vi.waitUntil(async () => (await ask(restored, jobs)).length > 0, UNTIL)
  expect([await settled(restored), letters]).toEqual([['unknown'], []])
})

test("after a fail-over with lag, a stored schedule's lost tick is not repeated, and a tenant keeps its rate", async () => {
  const { primary, start, moveTo, cutOff, letters } = await openShop()
  const standby = stopped(await startStandby(primary))
  const { once, letter } = start()
  const reports: string[] = []
  const report = once.define('report', {
    scope: () => 'acme',
    key: (name: string) => name,
    limit: { perScope: 5 },
    handler: (_op, name) => void reports.push(name),
  })
  const { cron, before: agoMs } = hourly()
  await letter.schedule('hourly', { cron, payload: 'ann' })
  await rewind(once, letter.name, agoMs(1))
  await report.setLimit('acme', { perDay: 1 })
  await letter.add('first')
  await raised(primary)
  await standby.lag()
  await once.work()
  await vi.waitUntil(() => letters.length === 2, UNTIL)
  await settled(primary)
  cutOff()
  await standby.promote()
  moveTo(standby)

  await vi.waitUntil(async () => (await settled(standby)).length === 2, UNTIL)
  expect([await settled(standby), letters.toSorted()]).toEqual([
    ['unknown', 'unknown'],
    ['ann', 'first'],
  ])
  for (const name of ['one', 'two']) await report.add(name)
  const held = async () => (await once.admin.standstills()).held
  await expect.poll(held, UNTIL).toMatchObject([{ kind: 'report', cause: 'rate' }])
  await vi.waitUntil(() => reports.length > 0, UNTIL)
  expect(reports).toEqual(['one'])
})

test("a relay's role checks a restored server before it publishes, and a role that only reads cannot", async () => {
  const { primary, start } = await openShop()
  await start().letter.add('ann')
  await ask(
    primary,
    `create role relay login password 'secret'; create role reader login password 'secret';
    grant usage on schema effectively_once to relay, reader;
    set search_path = effectively_once;
    grant select, insert, update, delete on outbox, outbox_parked, outbox_lane, outbox_quarantine, process to relay;
    grant select on audit, migration, progress to relay, reader`,
  )
  const restored = stopped(await (await takeBackup(primary)).restore('point-in-time'))
  const as = (username: string) => Object.assign(new URL(restored.url), { username, password: 'secret' }).href
  const check = 'select effectively_once.server_check(null, false)'
  await expect(ask({ url: as('reader') }, check)).rejects.toThrow('permission denied')

  await start(as('relay')).once.relay({ broker: memoryBroker() }).start()
  const owned = 'select from effectively_once.outbox_lane where owner is not null'
  await vi.waitUntil(async () => (await ask(restored, owned)).length > 0, UNTIL)
  expect(await ask(restored, 'select name from effectively_once.step')).toEqual([{ name: '#restored' }])
})

test('an idle process stops raising its counter, also if each raise needs a new connection', async () => {
  const { primary, url, start } = await openShop()
  const [idle, busy] = [start(url, { maxUses: 1 }), start()]
  let connections = 0
  idle.pool.on('connect', () => connections++)
  await idle.write()
  await raised(primary)
  const before = connections
  for (let round = 0; round < 3; round++) await busy.write().then(() => raised(primary))
  expect(connections).toBe(before)
})
