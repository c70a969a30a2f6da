/** Copies by the real pg_dump, logical replication and pg_upgrade. */
import { execFile } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { chmod, mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import pg from 'pg'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { type PostgresOptions, postgres } from '../../../../src/adapters/stores/postgres/index.ts'
import { runMigrations } from '../../../../src/adapters/stores/postgres/schema/migrate.ts'
import { shippedMigrations } from '../../../../src/adapters/stores/postgres/schema/schema.ts'
import { createOnce } from '../../../../src/index.ts'
import { run } from '../../../../tools/cli/run.ts'
import { freePort, type PostgresService, startPostgres } from '../../../../tools/services/postgres.ts'
import { InstalledPostgres, serverAccount } from '../../../../tools/services/postgres-installed.ts'
import { ADD_EVENT } from '../../../support/database.ts'
import { regionOf } from '../../../support/pages.ts'
import { postgres15 } from '../../../support/services/postgres-15.ts'
import { ACT, relayOf } from './moves.ts'

const UNTIL = { timeout: 15_000 }
const LAST_OF_0_6 = 60
const binaries = postgres15 ?? ''
const exec = promisify(execFile)
let first: PostgresService
let second: PostgresService

const psql = (url: string, ...commands: string[]) =>
  exec(join(binaries, 'psql'), ['-qAt', '-v', 'ON_ERROR_STOP=1', ...commands.flatMap((one) => ['-c', one]), url])

async function emptyOn(server: PostgresService): Promise<string> {
  const name = `d_${randomBytes(6).toString('hex')}`
  await psql(server.url, `create database ${name}`)
  return server.urlOf(name)
}

async function load(from: string, to: string, ...flags: string[]): Promise<string> {
  const { stdout } = await exec(join(binaries, 'pg_dump'), [...flags, from], { maxBuffer: 1e8 })
  const loading = exec(join(binaries, 'psql'), ['-q', to])
  loading.child.stdin?.end(stdout)
  await loading
  return to
}

function shop(url: string, options?: PostgresOptions) {
  const pool = new pg.Pool({ connectionString: url })
  const warnings: string[] = []
  const done: string[] = []
  const once = createOnce({
    store: postgres(pool, options),
    onEvent: (event) => void (event.event === 'warning' && warnings.push(event.code)),
  })
  const letter = once.define('letter', { key: (to: string) => to, handler: (_, to: string) => void done.push(to) })
  const close = async () => {
    await once.close()
    if (!pool.ended) await pool.end()
  }
  onTestFinished(close)
  const emit = (payload: number) =>
    once.transaction({ scope: 's', key: `event-${payload}`, payload }, async ({ outbox }) => {
      await outbox.add({ topic: 't', payload })
    })
  const worker = once.worker({ kinds: [letter], pollMs: 50 })
  return { url, pool, once, letter, worker, emit, warnings, done, close }
}

type Shop = ReturnType<typeof shop>

async function production(url?: string, options?: PostgresOptions): Promise<Shop> {
  const original = shop(url ?? (await emptyOn(first)), options)
  await original.once.migrate()
  await original.letter.add('ann')
  return original
}

async function expectWaiting({ worker, done }: Shop): Promise<void> {
  await worker.start()
  await expect.poll(() => worker.health().reason, UNTIL).toBe('WRONG_ENVIRONMENT')
  expect(done).toEqual([])
}

async function expectWorking({ worker, done }: Shop, ...letters: string[]): Promise<void> {
  if (worker.health().state === 'idle') await worker.start()
  await expect.poll(() => done, UNTIL).toEqual(letters)
}

async function printed(url: string, ...words: string[]): Promise<string> {
  const lines: string[] = []
  const out = (line: string) => void lines.push(line)
  const io = { out, err: out, env: { DATABASE_URL: url }, cwd: process.cwd(), signal: new AbortController().signal }
  await run(words, '0.0.0', io)
  return lines.join('\n')
}

describe.skipIf(postgres15 === undefined)('copies', () => {
  beforeAll(async () => {
    const options = { forgetful: true, binaries, settings: { wal_level: 'logical', max_wal_senders: '5' } }
    ;[first, second] = await Promise.all([startPostgres(options), startPostgres(options)])
  })
  afterAll(() => Promise.all([first.stop(), second.stop()]))

  test.each(['another', 'the same'])('on %s server, all parts of a dump wait until it is adopted', async (where) => {
    const start = async ({ once, letter, done }: Shop) => {
      const mail = { topics: ['t'], pollMs: 50, handle: () => void done.push('heard') }
      const schedule = once.schedule('news', { everyMs: 1_000, kind: letter, payload: 'tick', pollMs: 100 })
      await schedule.start()
      return [schedule, await once.listen({ mail })] as const
    }
    const original = await production()
    await original.once.admin.pause({ listener: 'mail' }, ACT)
    const parts = await start(original)
    await original.emit(1)
    await expect.poll(async () => (await original.pool.query('table effectively_once.outbox')).rowCount, UNTIL).toBe(0)
    for (const part of parts) await part.stop()
    await original.once.admin.resume({ listener: 'mail' }, ACT)
    await original.emit(2)
    const copy = shop(await load(original.url, await emptyOn(where === 'another' ? second : first)))
    const work = `select (select count(*) from effectively_once.inbox_waiting where attempts = 0) as waiting,
      (select count(*) from effectively_once.outbox) as events,
      (select number from effectively_once.progress where name = 'news') as ticks`
    const before = (await copy.pool.query(work)).rows
    expect(before).toMatchObject([{ waiting: '1', events: '1' }])

    await copy.once.migrate()
    await start(copy)
    await expectWaiting(copy)
    const running = async () => (await copy.once.health()).parts.filter(({ state }) => state === 'running')
    await expect.poll(running, UNTIL).toEqual([])
    expect(await copy.once.health()).toMatchObject({ ready: true })
    expect(await copy.once.run({ scope: 's', key: 'own', payload: null }, () => 7)).toMatchObject({ value: 7 })
    const list = await printed(copy.url, 'list', '--still-ms', '0')
    expect(list).toMatch(/Copies that wait.*other-cluster.* letter .*effectively-once adopt/s)
    expect(list).not.toMatch(/no-worker|no-relay|no-consumer/)
    expect(await printed(copy.url, 'doctor')).toContain('is a copy')
    expect((await copy.pool.query(work)).rows).toEqual(before)
    expect(copy.done).toEqual([])
    expect(copy.warnings).toEqual(['database-copied'])

    expect(await copy.once.admin.adopt(ACT)).toMatchObject({ answer: 'adopted' })
    await expect.poll(() => copy.done.filter((one) => one !== 'tick').sort(), UNTIL).toEqual(['ann', 'heard', 'heard'])
    await expect.poll(async () => (await copy.pool.query(work)).rows[0].ticks, UNTIL).not.toBe(before[0].ticks)
    expect(await printed(copy.url, 'doctor')).not.toContain('is a copy')
  })

  test('reset-copy frees a waiting worker, despite the name and the lease that the dump has brought', async () => {
    const original = await production(undefined, { environment: 'staging' })
    const { relay } = await relayOf(original.once)
    await relay.start()
    await expect.poll(async () => (await relay.health()).lanes, UNTIL).toEqual([0])
    const copy = shop(await load(original.url, await emptyOn(second)))
    await expectWaiting(copy)
    expect(await copy.once.admin.resetCopy({ ...ACT, environment: 'staging' })).toMatchObject({ answer: 'reset' })
    await copy.letter.add('bob')
    await expectWorking(copy, 'bob')
  })

  test('restored frees a waiting worker, and a dump of the adopted database waits again', async () => {
    const copy = shop(await load((await production()).url, await emptyOn(second)))
    await expectWaiting(copy)
    const window = { fromMs: Date.now() - 2_000, toMs: Date.now() - 1_000 }
    const restore = { ...ACT, ...window, skipSequences: 0, confirm: true }
    expect(await copy.once.admin.restored(restore)).toMatchObject({ answer: 'restored' })
    await expectWorking(copy, 'ann')
    await copy.letter.add('bob', { delayMs: 3_600_000 })
    await expectWaiting(shop(await load(copy.url, await emptyOn(second))))
  })

  test('a dump without unfinished work adopts itself, also under the role of a relay', async () => {
    const original = await production()
    await expectWorking(original, 'ann')
    await original.worker.drain()
    const copy = shop(await load(original.url, await emptyOn(second)))
    await copy.pool.query(`create role shop_relay login password 'secret'`)
    await copy.pool.query(regionOf('docs/databases/process-roles.sql', 'relay'))
    const { relay, sent } = await relayOf(shop(copy.url.replace(/\/\/.*@/, '//shop_relay:secret@')).once)
    await relay.start()
    await copy.emit(1)
    await copy.letter.add('bob')
    await expect.poll(() => sent, UNTIL).toEqual([1])
    await expectWorking(copy, 'bob')
    expect(copy.warnings).toEqual([])
  })

  test('a consumer in a dump pauses until the adoption, and a message that is handed to an inbox does not wait', async () => {
    const { once, done, warnings } = shop(await load((await production()).url, await emptyOn(second)))
    const { broker } = await relayOf(once)
    broker.queue('own', { topics: ['t'] })
    const consumer = once.consumer({ name: 'c', source: broker.source('own'), pollMs: 50, handle() {} })
    await consumer.start()
    const state = () => consumer.health().state
    await expect.poll(state, UNTIL).toBe('paused')
    await once.inbox({ name: 'hook', handle: () => void done.push('hook') }).receive({ id: '1', type: 't', body: 1 })
    expect([done, warnings]).toEqual([['hook'], ['database-copied']])
    await once.admin.adopt(ACT)
    await expect.poll(state, UNTIL).toBe('running')
  })

  test('a dump that has only a schedule waits', async () => {
    const original = shop(await emptyOn(first))
    await original.once.migrate()
    await original.once.schedule('news', { cron: '0 0 1 1 *', kind: original.letter, payload: 'tick' }).start()
    await expectWaiting(shop(await load(original.url, await emptyOn(second))))
  })

  test('a worker that runs during a restore takes no job, whichever table is loaded first', async () => {
    const { url } = await production()
    for (const tables of [
      ['operation', 'progress'],
      ['progress', 'operation'],
    ]) {
      const copy = shop(await load(url, await emptyOn(second), '--section=pre-data'))
      const claim = () =>
        postgres(copy.pool).jobs.claimDue([{ kind: 'letter', version: 1, leaseMs: 1_000, claimsMax: 3 }], 1)
      for (const table of tables) {
        await load(url, copy.url, '--data-only', `--table=effectively_once.${table}`)
        await expect(claim()).rejects.toMatchObject({ code: 'WRONG_ENVIRONMENT' })
      }
    }
  })

  test('data that is loaded into migrated tables is a copy', async () => {
    const copy = shop(await emptyOn(second))
    await copy.once.migrate()
    await load((await production()).url, copy.url, '--data-only')
    await expectWaiting(copy)
  })

  test('tables without rows are no copy, and a dump of them is recognised again', async () => {
    const empty = shop(await emptyOn(first))
    await empty.once.migrate()
    await empty.pool.query('truncate effectively_once.progress')
    await empty.letter.add('ann')
    await expectWorking(empty, 'ann')
    await empty.letter.add('bob', { delayMs: 3_600_000 })
    await expectWaiting(shop(await load(empty.url, await emptyOn(second))))
  })

  test('a dump of 0.6.0 that a relay has used is a copy after its migration, and its original is not', async () => {
    const original = shop(await emptyOn(first))
    const files = (await shippedMigrations()).filter(({ version }) => version <= LAST_OF_0_6)
    await runMigrations(original.pool, files)
    await original.pool.query(`update effectively_once.outbox_lane set system_identifier = effectively_once.cluster_id();
      ${ADD_EVENT}`)
    const url = await load(original.url, await emptyOn(second))
    await expectWaiting(await production(url))
    await expectWorking(await production(original.url), 'ann')
  })

  test('a logical replica does not adopt itself while it subscribes, and waits for adopt afterwards', async () => {
    const original = shop(await emptyOn(first))
    await original.once.migrate()
    await original.pool.query('create publication move for tables in schema effectively_once')
    const copy = shop(await load(original.url, await emptyOn(second), '--schema-only', '--no-publications'))
    // The other tables are empty, and each would need a slot of its own.
    await original.pool.query(`alter publication move set table
      effectively_once.migration, effectively_once.progress, effectively_once.operation`)
    await copy.pool.query(`create subscription move connection '${original.url}' publication move`)
    const count = async (rows: string) => (await copy.pool.query(`select from ${rows}`)).rowCount
    await expect.poll(() => count(`pg_subscription_rel where srsubstate = 'r'`), UNTIL).toBe(3)
    await expectWaiting(copy)
    await original.letter.add('ann')
    await expect.poll(() => count('effectively_once.operation'), UNTIL).toBe(1)
    await copy.pool.query('drop subscription move')
    expect(await printed(copy.url, 'list')).toContain('other-cluster')
    expect(await copy.once.admin.adopt(ACT)).toMatchObject({ answer: 'adopted' })
    await expectWorking(copy, 'ann')
  })

  test('jobs and events go on after a rewrite of the table, pg_upgrade and another rewrite', async () => {
    const folder = await mkdtemp(join(tmpdir(), 'effectively-once-upgrade-'))
    await chmod(folder, 0o777)
    const port = await freePort()
    const settings = { listen_addresses: '127.0.0.1', unix_socket_directories: '', fsync: 'off' }
    const serverIn = (name: string) =>
      new InstalledPostgres({ binaries, dataDir: join(folder, name), port, password: 'secret', settings })
    const [before, after] = [serverIn('old'), serverIn('new')]
    onTestFinished(async () => {
      await Promise.all([before.stop(), after.stop()])
      await rm(folder, { recursive: true })
    })
    const url = `postgres://postgres:secret@127.0.0.1:${port}/postgres`
    const rewrite = () =>
      psql(
        url,
        'alter table effectively_once.progress add column noise float default random()',
        'alter table effectively_once.progress drop column noise',
      )
    await Promise.all([before.initialise(), after.initialise()])
    await before.start()
    const old = await production(url)
    await rewrite()
    const used = await relayOf(old.once)
    await used.relay.start()
    await old.emit(1)
    await expect.poll(() => used.sent, UNTIL).toEqual([1])
    await used.relay.stop()
    await old.emit(2)
    await old.close()
    await psql(url, 'vacuum (full, freeze) effectively_once.progress')
    await before.stop()

    const places = ['-b', binaries, '-B', binaries, '-d', join(folder, 'old'), '-D', join(folder, 'new')]
    await exec(join(binaries, 'pg_upgrade'), [...places, '-U', 'postgres', '--no-sync', '--socketdir', folder], {
      ...(await serverAccount()),
      cwd: folder,
      env: { PGPASSWORD: 'secret' },
    })
    await after.start()
    const upgraded = shop(url)
    const { relay, sent } = await relayOf(upgraded.once)
    await relay.start()
    await expect.poll(() => sent, UNTIL).toEqual([2])
    await rewrite()
    await expectWorking(upgraded, 'ann')
    expect(upgraded.warnings).toEqual([])
  })
})
