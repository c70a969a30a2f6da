/** The commands with an address of MongoDB. */
import { execFile } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { mkdtemp, rm, symlink, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { promisify } from 'node:util'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { mongodb } from '../../../src/adapters/stores/mongodb/index.ts'
import { createOnce, notApplied } from '../../../src/index.ts'
import { run } from '../../../tools/cli/run.ts'
import { markOf, quarantineOf } from '../../../tools/conformance/store/inbox-setup.ts'
import { ANN, unknownOrder } from '../../admin/orders.ts'
import { command, install } from '../../support/built.ts'
import { eventually } from '../../support/eventually.ts'
import { advance, openDatabase, sharedMongo, type TestDatabase } from '../../support/mongodb.ts'

const ACT = ['--actor', ANN.actor, '--reason', ANN.reason]
const OF_POSTGRES = /postgres|psql|pg_|select |reset-copy/i
const NOWHERE = 'mongodb://ann:hunter2@127.0.0.1:1'

async function cliIn(cwd: string, env: Record<string, string>, ...words: string[]) {
  const lines: string[] = []
  const print = (text: string) => lines.push(text)
  const code = await run(words, '0.0.0', { out: print, err: print, env, cwd, signal: new AbortController().signal })
  return { code, out: lines.join('\n') }
}

async function project(...packages: string[]): Promise<string> {
  const folder = await mkdtemp(join(tmpdir(), 'effectively-once-cli-'))
  onTestFinished(() => rm(folder, { recursive: true, force: true }))
  await install(folder, ...packages)
  return folder
}

const said = (code: number, text: string | RegExp) => ({
  code,
  out: typeof text === 'string' ? expect.stringContaining(text) : expect.stringMatching(text),
})

describe.skipIf(sharedMongo === undefined)('on a replica set', () => {
  let database: TestDatabase
  const app = () => createOnce({ store: mongodb(database.db), quiet: true })
  const cliOn = async ({ url }: TestDatabase, ...words: string[]) => {
    const ended = await cliIn(process.cwd(), { DATABASE_URL: url }, ...words)
    expect(ended.out).not.toMatch(OF_POSTGRES)
    return ended
  }
  const cli = (...words: string[]) => cliOn(database, ...words)
  beforeAll(async () => {
    database = await openDatabase(sharedMongo)
    await app().migrate()
  })
  afterAll(() => database.close())

  test('migrate makes the collections that the other commands ask for', async () => {
    const empty = await openDatabase(sharedMongo)
    onTestFinished(() => empty.close())
    expect(await cliOn(empty, 'list')).toEqual(said(1, 'effectively-once migrate'))
    expect(await cliOn(empty, 'migrate', '--dry-run')).toEqual(
      said(0, 'db.runCommand({"create":"effectively_once.operation"'),
    )
    expect(await empty.db.listCollections().toArray()).toEqual([])
    expect(await cliOn(empty, 'migrate')).toEqual(said(0, `database ${empty.db.databaseName} is at version`))
    expect(await cliOn(empty, 'migrate')).toEqual(said(0, 'nothing to do'))
    expect(await cliOn(empty, 'list')).toEqual(said(0, 'Nothing needs attention'))
  })

  test('I11, I16: an unknown call is listed, shown, resolved and undone, and its request is finished by a job', async () => {
    const { id, retry } = await unknownOrder(app(), 'letter')
    expect(await cli('list')).toEqual(said(0, new RegExp(`^${id} {2}unknown .* charge`, 'm')))
    expect(await cli('resolve', id, '--effect', 'charge', '--found', '"wrong"', ...ACT)).toEqual(
      said(0, `undo resolve ${id}`),
    )
    expect(await cli('undo', 'resolve', id, '--effect', 'charge', ...ACT)).toEqual(said(0, /^undone/))
    await cli('resolve', id, '--effect', 'charge', '--found', '"ch_1"', ...ACT)
    expect(await cli('finish', id, '--job', 'order', '--payload', 'null', ...ACT)).toEqual(said(0, /^queued/))
    expect(await cli('show', '--scope', 'orders', '--key', 'letter')).toEqual(
      said(0, /charge was resolved.*By ann.*\n.*was undone.*\n.*charge was resolved.*\n.*handed to a job/),
    )
    await cli('undo', 'finish', id, ...ACT)
    expect(await retry()).toMatchObject({ value: 'ch_1' })
  })

  test('a parked operation is redriven, and an extra call is accounted for', async () => {
    const once = app()
    const order = { scope: 'orders', key: 'parked', payload: null }
    await expect(once.run(order, () => Promise.reject(new Error('no')), { failuresMax: 1 })).rejects.toThrow('no')
    const [parked] = await once.admin.unfinished()
    expect(await cli('redrive', parked?.id ?? '', ...ACT)).toEqual(said(0, /^redriven/))
    expect(await once.run(order, () => 'done')).toMatchObject({ value: 'done' })
    const { whole, providerKey } = await unknownOrder(once, 'twice')
    await once.admin.resolve({ ...whole, final: true }, notApplied(), ANN)
    expect(await cli('resolve', '--provider-key', providerKey, '--found', '1', ...ACT)).toEqual(said(1, 'unaccounted'))
    expect(await cli('list')).toEqual(said(0, providerKey))
    expect(await cli('account', providerKey, ...ACT)).toEqual(said(0, /^accounted/))
    expect(await once.admin.unaccounted()).toEqual([])
  })

  test('a quarantined message is discarded, restored and redriven', async () => {
    const { inbox } = mongodb(database.db)
    await inbox.quarantine([quarantineOf(markOf())])
    const id = (await inbox.listQuarantine({ limit: 1 }))[0]?.id ?? ''
    expect(await cli('list')).toEqual(said(0, id))
    expect(await cli('discard', '--inbox', id, ...ACT)).toEqual(said(0, `${id}  discarded`))
    expect(await cli('undo', 'discard', '--inbox', id, ...ACT)).toEqual(said(0, `${id}  undone`))
    expect(await cli('redrive', '--inbox', id, ...ACT)).toEqual(said(0, `${id}  redriven`))
    expect(await inbox.listWaiting({ limit: 2 })).toMatchObject([{ reason: 'redriven' }])
  })

  test('relay needs only the broker from its file; erase waits for it, and purge removes the records', async () => {
    const operation = { scope: ['acme', 'c-1'], key: 'sale', payload: null }
    const message = { id: randomUUID(), topic: 'paid', orderingKey: 'c-1', payload: 'card' }
    await app().transaction(operation, ({ outbox }) => outbox.add(message))
    const erase = ['erase', '--scope', '["acme","c-1"]', '--ordering-key', 'c-1', ...ACT]
    expect(await cli(...erase)).toEqual(said(1, new RegExp(`erased 1 operations.*${message.id} +unpublished`, 's')))
    const config = join(await project(), 'relay.mjs')
    await writeFile(
      config,
      `import { memoryBroker } from '${pathToFileURL(resolve('tools/memory/broker/index.ts')).href}'
export const relay = { broker: memoryBroker(), history: true }
relay.broker.queue('archive', { topics: ['paid'] })`,
    )
    expect(await cli('relay', '--config', config, '--until-drained')).toEqual(
      said(0, /so the relay polls[\s\S]*published 1 messages/),
    )
    expect(await cli(...erase)).toEqual(said(0, 'erased 0 operations and 1 messages'))
    await advance(database.db, 40 * 86_400_000)
    expect(await cli('purge', '--history-ms', '0')).toEqual(said(0, /deleted [1-9] results.* 1 published messages/))
    expect(await cli('show', '--scope', '["acme","c-1"]', '--key', 'sale')).toEqual(said(1, 'No such operation'))
  })

  test('the events of a restored database wait for adopt', async () => {
    await app().transaction({ scope: 'acme', key: 'restored', payload: null }, ({ outbox }) =>
      outbox.add({ topic: 'paid', payload: null }),
    )
    await database.db.collection('effectively_once.outbox_lane').updateMany({}, { $set: { cluster: 'the original' } })
    const list = ['list', '--only', 'outbox', '--still-ms', '0']
    expect(await cli(...list)).toEqual(said(0, /other-cluster: .*\n.*effectively-once adopt/))
    expect(await cli('adopt', ...ACT)).toEqual({ code: 0, out: 'adopted' })
    expect(await cli(...list)).toEqual(said(0, 'no-relay'))
  })

  test('--database takes several hosts, overrules DATABASE_URL, and is a placeholder in printed commands', async () => {
    const { id } = await unknownOrder(app(), 'flag')
    const address = database.url.replace('mongodb://', 'mongodb://127.0.0.1:1,').replace('appName=', 'appName=flag-')
    const withFlag = (...words: string[]) =>
      cliIn(process.cwd(), { DATABASE_URL: `${NOWHERE}/shop` }, ...words, '--database', address)
    const outputs = [
      await withFlag('show', id),
      await withFlag('resolve', id, '--effect', 'charge', '--not-applied', '--against-evidence', ...ACT),
    ]
    expect(outputs).toEqual([said(0, '--reason WHY --database URL'), said(0, '--database URL --actor YOU')])
    expect(JSON.stringify(outputs)).not.toContain('127.0.0.1')
    expect((await withFlag('show', randomUUID())).code).toBe(1)
    const connections = [
      { $currentOp: { idleConnections: true } },
      { $match: { appName: `flag-${database.db.databaseName}` } },
    ]
    await eventually(
      'the clients are closed',
      async () => (await database.client.db('admin').aggregate(connections).toArray()).length === 0,
    )
  })

  test('the installed command uses the driver that only Mongoose brings, and exits', async () => {
    const cwd = await project()
    const list = () =>
      promisify(execFile)(process.execPath, [command(), 'list', '--json'], { cwd, env: { DATABASE_URL: database.url } })
    await expect(list()).rejects.toMatchObject({ code: 2, stdout: expect.stringContaining('npm install mongodb') })
    await symlink(resolve('node_modules/mongoose'), join(cwd, 'node_modules/mongoose'))
    expect(JSON.parse((await list()).stdout)).toMatchObject({ unread: [] })
  })
})

test.for([
  [`${NOWHERE}`, 2, 'DATABASE_URL names no database'],
  [`${NOWHERE},127.0.0.1:2/?replicaSet=rs`, 2, 'names no database'],
  ['mongodb+srv://ann:hunter2@127.0.0.1:1/', 2, 'names no database'],
  [`${NOWHERE}@127.0.0.1:1/shop`, 2, 'such as %40 for @'],
  ['mongodb://ann:x/hunter2@127.0.0.1:1/shop', 2, 'such as %40 for @'],
  ['mongodb://ann:hunter2%@127.0.0.1:1/shop', 2, "MongoDB's driver refuses DATABASE_URL"],
  [`"${NOWHERE}/shop"`, 2, 'is not a URL'],
  [`${NOWHERE}/shop?colour=red`, 2, "MongoDB's driver refuses DATABASE_URL"],
  [`${NOWHERE}/shop?serverSelectionTimeoutMS=50`, 1, 'No answer from MongoDB (database shop)'],
] as const)('the address %s is one clear error, without its password', async ([DATABASE_URL, code, text]) => {
  for (const json of [[], ['--json']]) {
    const ended = await cliIn(process.cwd(), { DATABASE_URL }, 'list', ...json)
    expect(ended).toEqual(said(code, text))
    expect(ended.out).not.toContain('hunter2')
  }
})

test.for(['--databse=', '--config=', '--limit='])(
  'an address after %s is quoted without its password',
  async (flag) => {
    expect(await cliIn(process.cwd(), {}, 'list', `${flag}${NOWHERE}/shop`)).toEqual(said(2, 'ann:***@127.0.0.1:1'))
  },
)

test.for([
  ['the command reset-copy', ['reset-copy', '--environment', 'staging', ...ACT]],
  ['adopt --environment', ['adopt', '--environment', 'staging', ...ACT]],
  ['the command probe', ['probe', 'http://127.0.0.1:1/', '--count', 'select 1']],
  ['the command kill-test', ['kill-test', 'http://127.0.0.1:1/', '--start', 'true']],
  ['the command drill', ['drill', 'orders.drill.mjs']],
  ['the command demo', ['demo']],
  ['--schema', ['migrate', '--schema', 'mine']],
  ['--only transactions', ['list', '--only', 'transactions']],
] as const)('the store lacks %s, and the command says so before it connects', async ([name, words]) => {
  expect(await cliIn(await project(), { DATABASE_URL: `${NOWHERE}/shop` }, ...words)).toEqual(
    said(2, `The MongoDB store lacks ${name}`),
  )
})

test('a configuration on MongoDB lacks the same commands, and no address takes the place of its once', async () => {
  const cwd = await project('mongodb')
  const source = (path: string) => pathToFileURL(resolve(path)).href
  const configure = (name: string) =>
    writeFile(
      join(cwd, `${name}.mjs`),
      `import { createRequire } from 'node:module'
import { createOnce } from '${source('src/index.ts')}'
import { mongodb } from '${source('src/adapters/stores/mongodb/index.ts')}'
const { MongoClient } = createRequire(import.meta.url)('mongodb')
export const ${name} = createOnce({ store: mongodb(new MongoClient('${NOWHERE}/shop').db()) })
export const relay = { broker: {} }`,
    )
  await Promise.all([configure('once'), configure('misnamed')])
  const cli = (...words: string[]) => cliIn(cwd, { DATABASE_URL: `${NOWHERE}/shop` }, ...words)
  expect(await cli('reset-copy', '--config', 'once.mjs', '--environment', 'x', ...ACT)).toEqual(
    said(2, 'lacks the command reset-copy'),
  )
  expect(await cli('list', '--config', 'once.mjs', '--database', `${NOWHERE}/shop`)).toEqual(
    said(2, 'Remove --database'),
  )
  expect(await cli('list', '--config', 'misnamed.mjs')).toEqual(said(2, 'must export the object'))
})
