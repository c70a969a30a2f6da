/** Programs on the built package, in a project that has postgres.js and no `pg`. */
import { type ChildProcess, execFile, fork } from 'node:child_process'
import { once } from 'node:events'
import { cp, mkdtemp, rm, symlink } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { promisify } from 'node:util'
import pg from 'pg'
import { afterAll, describe, expect, onTestFinished, test } from 'vitest'
import { command, install } from '../../../support/built.ts'
import { createDatabase } from '../../../support/database.ts'

const PLACES = ['after the order', 'between the lines', 'after the lines', 'after the commit']

/** The package is copied, because a link would find the `pg` of this repository. */
async function project(driver: string): Promise<string> {
  command()
  const folder = await mkdtemp(join(tmpdir(), 'eo-postgres-js-'))
  await install(folder, 'commander', 'drizzle-orm', 'express')
  await symlink(resolve('node_modules', driver), join(folder, 'node_modules/postgres'))
  for (const part of ['package.json', 'dist']) {
    await cp(part, join(folder, 'node_modules/effectively-once', part), {
      recursive: true,
      filter: (path) => !/(dist\/types|\.map|\.cjs)$/.test(path),
    })
  }
  await cp(new URL('applications', import.meta.url), folder, { recursive: true })
  return folder
}

describe.for(['postgres3', 'postgres'])('a project with %s and without pg', async (driver) => {
  const cwd = await project(driver)
  afterAll(() => rm(cwd, { recursive: true }))

  async function newDatabase() {
    const database = await createDatabase()
    onTestFinished(() => database.drop())
    const env = { ...process.env, NODE_PATH: '', DATABASE_URL: database.url }
    const run = (...args: string[]) => promisify(execFile)(process.execPath, args, { cwd, env, timeout: 100_000 })
    return { url: database.url, env, run }
  }

  test('migrations, a worker, a relay that hears notifications, a consumer and listeners run, and then the process ends', async () => {
    const { run } = await newDatabase()
    expect((await run('parts.mjs')).stdout).toBe('ERR_MODULE_NOT_FOUND\nworker,consumer,listener\n')
  })

  test('the command migrates, and a shop on Drizzle that is killed at each place has one complete order for each key', async () => {
    const { url, env, run } = await newDatabase()
    await run('node_modules/effectively-once/dist/cli/main.js', 'migrate')
    const observer = new pg.Client({ connectionString: url })
    await observer.connect()
    onTestFinished(() => observer.end())
    await observer.query(`create table orders (id serial, reference text); create table lines (order_id int);
      create table stock as select 'hat' as sku, 0 as sold`)

    let shop: ChildProcess | undefined
    onTestFinished(() => void shop?.kill('SIGKILL'))
    const start = async () => {
      shop = fork('shop.mjs', { cwd, env, execArgv: [] })
      const exited = once(shop, 'exit')
      const [port] = await Promise.race([once(shop, 'message'), exited])
      const post = (reference: string, die = 'nowhere') => {
        const headers = { 'content-type': 'application/json', 'idempotency-key': `"${reference}"`, die }
        return fetch(`http://127.0.0.1:${port}/orders`, {
          method: 'POST',
          headers,
          body: JSON.stringify({ reference }),
        })
      }
      return { post, exited }
    }

    const answers: object[] = []
    let running = await start()
    for (const place of PLACES) {
      await expect(running.post(place, place)).rejects.toThrow('fetch failed')
      expect(await running.exited).toEqual([null, 'SIGKILL'])
      running = await start()
      const retries = await Promise.all([running.post(place), running.post(place)])
      expect(retries.map(({ status }) => status)).toEqual([201, 201])
      const [first, second] = await Promise.all(retries.map((retry) => retry.json()))
      expect(second).toEqual(first)
      answers.push({ ...(first as object), lines: 2 })
    }

    const { rows } = await observer.query(
      'select id, reference, (select count(*)::int from lines where order_id = id) as lines from orders order by id',
    )
    expect(rows).toEqual(answers)
    expect((await observer.query('select sold, (select count(*)::int from lines) as lines from stock')).rows).toEqual([
      { sold: 8, lines: 8 },
    ])
  })
})
