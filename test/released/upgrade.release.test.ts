/** The steps of docs/operate/upgrading.md, with a process of an earlier release and one of today's code on one database and queue. */
import { fork } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { once as eventOf } from 'node:events'
import { resolve } from 'node:path'
import pg from 'pg'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { startRabbit } from '../../tools/services/rabbitmq.ts'
import { createDatabase } from '../support/database.ts'
import { eventually } from '../support/eventually.ts'
import type { Call } from '../support/processes/any-release.ts'
import { type Sources, sourcesOf } from '../support/released-code.ts'

const TODAY = { folder: resolve('.'), adapters: 'src/adapters' }
const EFFECTS = ['order', 'charge', 'receipt', 'ship', 'invoice']
const ORDERS_PER_STEP = 20

let rabbit: Awaited<ReturnType<typeof startRabbit>>
beforeAll(async () => {
  rabbit = await startRabbit()
})
afterAll(() => rabbit.stop())

/** It takes one call at a time. */
async function shopOf(name: string, { folder, adapters }: Omit<Sources, 'remove'>, env: Record<string, string>) {
  const child = fork('test/support/processes/any-release.ts', {
    execArgv: ['--import', 'tsx'],
    env: { ...process.env, ...env, NAME: name, FOLDER: folder, ADAPTERS: adapters },
  })
  const exited = eventOf(child, 'exit')
  const kill = async () => void (child.kill('SIGKILL') && (await exited))
  onTestFinished(kill)
  const answer = async (): Promise<unknown> => {
    const ended = exited.then(() => Promise.reject(new Error(`the ${name} process has ended`)))
    return (await Promise.race([eventOf(child, 'message'), ended]))[0].value
  }
  await answer()
  return { kill, ask: (call: Call, n = 0) => child.send([call, n]) && answer() }
}

test.for(['5e9edd9', '45c9c98', 'bf01064', '2c29a7c'] as const)(
  'an upgrade from %s and its rollback make each effect once, and both releases give the first outcome',
  async (commit) => {
    const sources = sourcesOf(commit)
    const database = await createDatabase()
    const pool = new pg.Pool({ connectionString: database.url })
    onTestFinished(async () => {
      sources.remove()
      await pool.end()
      await database.drop()
    })
    await pool.query('create table notes (what text, process text)')
    const env = { DATABASE_URL: database.url, AMQP_URL: rabbit.url, QUEUE: randomUUID() }
    const [old, today] = await Promise.all([shopOf('old', sources, env), shopOf('today', TODAY, env)])
    const outcomes: unknown[] = []
    /** Sends each new order to all of these processes at once. */
    const order = async (...shops: (typeof old)[]) => {
      for (let count = 0; count < ORDERS_PER_STEP; count += 1) {
        const [first, ...others] = await Promise.all(
          shops.map(async (shop) => await shop.ask('order', outcomes.length)),
        )
        expect(others).toEqual(others.map(() => first))
        outcomes.push(first)
      }
    }
    const notes = async () => (await pool.query<{ what: string; process: string }>('table notes')).rows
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
    const migration = Promise.resolve(today.ask('migrate')).finally(() => (progress.isMigrated = true))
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
    const restarted = await shopOf('old', sources, env)
    await restarted.ask('migrate')
    await restarted.ask('start')
    await order(restarted)
    await expectEachOnce(restarted)
  },
)
