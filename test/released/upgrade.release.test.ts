/** The steps of CHANGELOG.md, with a process of the last release and one of today's code on one database and queue. */
import { randomUUID } from 'node:crypto'
import pg from 'pg'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { folderOf } from '../../scripts/servers/programs.ts'
import { startRabbit } from '../../tools/services/rabbitmq.ts'
import { createDatabase } from '../support/database.ts'
import { eventually } from '../support/eventually.ts'
import { openDatabase } from '../support/mongodb.ts'
import type { Note, Shop } from '../support/processes/any-release-shop.ts'
import { startProgram } from '../support/processes/start.ts'
import { PREVIOUS } from '../support/released-code.ts'
import { startMongo } from '../support/services/mongodb.ts'

const EFFECTS = ['order', 'charge', 'receipt', 'ship', 'invoice']
const ORDERS_PER_STEP = 20

let rabbit: Awaited<ReturnType<typeof startRabbit>>
beforeAll(async () => {
  rabbit = await startRabbit()
})
afterAll(() => rabbit.stop())

test('an upgrade and its rollback make each effect once, and both releases give the first outcome', async () => {
  const database = await createDatabase()
  const pool = new pg.Pool({ connectionString: database.url })
  onTestFinished(async () => {
    await pool.end()
    await database.drop()
  })
  await pool.query('create table notes (what text, process text)')
  await upgradeAndRollBack('any-release.ts', database.url, async () => (await pool.query<Note>('table notes')).rows)
})

test.skipIf(folderOf('mongodb') === undefined)(
  'on MongoDB, an upgrade and its rollback make each effect once, and both releases give the first outcome',
  async () => {
    const server = await startMongo()
    onTestFinished(() => server.stop())
    const { db, url, close } = await openDatabase(server.url)
    onTestFinished(close)
    const notes = await db.createCollection<Note>('notes')
    await upgradeAndRollBack('any-release-mongodb.ts', url, () => notes.find({}, { projection: { _id: 0 } }).toArray())
  },
)

async function upgradeAndRollBack(program: string, url: string, notes: () => Promise<Note[]>) {
  const env = { DATABASE_URL: url, AMQP_URL: rabbit.url, QUEUE: randomUUID() }
  const shopOf = (NAME: 'old' | 'today') =>
    startProgram<Shop>(program, NAME === 'old' ? PREVIOUS : 'today', { ...env, NAME })
  const [old, today] = await Promise.all([shopOf('old'), shopOf('today')])
  const outcomes: unknown[] = []
  /** Sends each new order to all of these processes at once. */
  const order = async (...shops: (typeof old)[]) => {
    for (let count = 0; count < ORDERS_PER_STEP; count += 1) {
      const [first, ...others] = await Promise.all(shops.map(async (shop) => await shop.ask('order', outcomes.length)))
      expect(others).toEqual(others.map(() => first))
      outcomes.push(first)
    }
  }
  const expectEachOnce = async (shop: typeof old) => {
    for (const [n, outcome] of outcomes.entries()) expect(await shop.ask('order', n)).toEqual(outcome)
    const expected = outcomes.flatMap((_, n) => EFFECTS.map((effect) => `${effect}-${n}`))
    await eventually('all effects are made', async () => (await notes()).length >= expected.length)
    expect((await notes()).map(({ what }) => what).sort()).toEqual(expected.sort())
  }

  await old.ask('migrate')
  await old.ask('start')
  await order(old)
  const progress = { isMigrated: false }
  const migration = today.ask('migrate').finally(() => (progress.isMigrated = true))
  do await order(old)
  while (!progress.isMigrated)
  await migration
  await today.ask('start')
  await order(old, today)
  await order(today)
  await expectEachOnce(old)

  await order(old)
  const interrupted = outcomes.length
  await old.ask('hang', interrupted)
  await old.kill()
  await order(today)
  await expectEachOnce(today)
  expect(await notes()).toEqual(
    expect.arrayContaining([
      { what: `charge-${interrupted}`, process: 'old' },
      { what: `receipt-${interrupted}`, process: 'today' },
    ]),
  )

  await order(today)
  await today.ask('hang', outcomes.length)
  await today.kill()
  const restarted = await shopOf('old')
  await restarted.ask('migrate')
  await restarted.ask('start')
  await order(restarted)
  await expectEachOnce(restarted)
}
