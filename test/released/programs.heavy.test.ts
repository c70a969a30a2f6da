/**
 * Programs that earlier versions documented, word for word: `test/released/COMMIT` holds those of one commit, written by
 * scripts/docs/freeze-examples.ts. They are never edited. A failure here is a break for users, unless a vendor's package
 * changed. `npm run check -- build released` compiles all of them.
 */
import { execFile } from 'node:child_process'
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { promisify } from 'node:util'
import pg from 'pg'
import { afterAll, beforeAll, describe, expect, inject, type TestContext, test, vi } from 'vitest'
import { drill } from '../../tools/drill/drill.ts'
import { freePort } from '../../tools/services/postgres.ts'
import type { RabbitService } from '../../tools/services/rabbitmq.ts'
import { type RedisService, startRedis } from '../../tools/services/redis.ts'
import { createDatabase, migratedDatabase } from '../support/database.ts'
import { needsBroker, runExample } from '../support/example.ts'
import { changedIn, FROZEN, FURTHER_SERVER } from '../support/frozen/programs.ts'
import { placesOneOrder } from '../support/http/order-example.ts'
import { canStartNode } from '../support/rabbitmq.ts'
import { canStartRedis } from '../support/redis.ts'
import { startChosenRabbit } from '../support/services/versions.ts'
import { sized } from '../support/sized.ts'

const hasBrokers = canStartNode && canStartRedis

/** CI runs the oldest and the newest release. The release run has those between them, and the example tests that call `explore`. */
const BETWEEN = ['45c9c98', '21815d9', '8f26f7a', 'ef7a131']
const isRelease = sized(false, false, true)
const COMMITS = FROZEN.filter((commit) => BETWEEN.includes(commit) === isRelease)

function programsOf(commit: string): readonly string[] {
  const folder = `test/released/${commit}/run`
  return changedIn(folder, 'examples/snippets').filter(
    (name) => !FURTHER_SERVER.test(readFileSync(`${folder}/${name}`, 'utf8')),
  )
}

function suitesOf(commit: string): readonly string[] {
  const folder = `test/released/${commit}/projects/tests`
  if (!existsSync(folder) || changedIn(folder, 'examples/tests').length === 0) return []
  return readdirSync(folder)
    .filter((name) => name.endsWith('.suite.ts'))
    .map((name) => `${folder}/${name}`)
    .filter((file) => (BETWEEN.includes(commit) || readFileSync(file, 'utf8').includes('explore(')) === isRelease)
}

// Two programs use the processors while a third one waits.
vi.setConfig({ maxConcurrency: 3 })

const vhostOf = (path: string): string => path.replaceAll(/\W/g, '-')

async function ownDatabase({ onTestFinished }: TestContext, create = createDatabase): Promise<string> {
  const database = await create()
  onTestFinished(() => database.drop())
  return database.url
}

// The programs of each release and of today declare queues of the same names, so each gets a virtual host on this node.
let rabbit: RabbitService | undefined
beforeAll(async () => {
  if (hasBrokers) rabbit = await startChosenRabbit()
  const programs = COMMITS.flatMap((commit) => programsOf(commit).map((name) => `${commit}/run/${name}`))
  await rabbit?.addVhosts(
    programs.filter((path) => readFileSync(`test/released/${path}`, 'utf8').includes('AMQP_URL')).map(vhostOf),
  )
})
afterAll(() => rabbit?.stop())

describe.each(COMMITS)('programs documented in %s', (commit) => {
  const folder = `test/released/${commit}`
  let redis: RedisService | undefined
  beforeAll(async () => {
    if (hasBrokers) redis = await startRedis()
  })
  afterAll(() => redis?.stop())

  test.concurrent.for(programsOf(commit))('%s still runs', async (name, context) => {
    const code = readFileSync(`${folder}/run/${name}`, 'utf8')
    context.skip(needsBroker(code) && !hasBrokers, 'needs RabbitMQ and Redis')
    const printed = await runExample(`${folder}/run/${name}`, {
      DATABASE_URL: await ownDatabase(context),
      AMQP_URL: rabbit?.urlOf(vhostOf(`${commit}/run/${name}`)) ?? '',
      REDIS_URL: redis?.url ?? '',
      PORT: String(await freePort()),
    })
    const [, output] = code.split('\n// Output:\n')
    if (output !== undefined) context.expect(printed).toBe(output.replaceAll(/^\/\/ ?/gm, '').trimEnd())
  })

  const servers = changedIn(`${folder}/examples`, 'examples/frameworks').filter(
    (name) => /\.(mjs|ts)$/.test(name) && name !== 'orders.mjs',
  )
  test.concurrent.for(servers)('the example %s still places an order once', async (name, context) =>
    placesOneOrder(`${folder}/examples/${name}`, await ownDatabase(context)),
  )

  const projects = `${folder}/projects`
  if (!existsSync(projects)) return

  // Later releases have a command for it.
  const hasKillTest = existsSync(`${projects}/existing/kill-test.mjs`)
  test.concurrent.for(hasKillTest ? ['CommonJS'] : [])(
    'the Express application in %s still passes its kill test',
    async (_, context) => {
      const env = {
        ...process.env,
        DATABASE_URL: await ownDatabase(context, migratedDatabase),
        PORT: `${await freePort()}`,
      }
      const pool = new pg.Pool({ connectionString: env.DATABASE_URL })
      await pool.query(readFileSync(`${projects}/existing/tables.sql`, 'utf8'))
      await pool.end()
      const words = ['kill-test.mjs', process.execPath, 'express-pg/server.cjs']
      const { stdout } = await promisify(execFile)(process.execPath, words, { cwd: `${projects}/existing`, env })
      context.expect(stdout).toContain('repeated: same answer, no table changed')
    },
  )

  test('a drill file still passes a window', async () => {
    const window = 'kill after http:POST /v1/charges'
    const options = { databaseUrl: inject('postgresUrl'), throwAway: 'postgres', only: [window] }
    const { windows } = await drill(`${projects}/drills/charge.drill.ts`, options)
    expect(windows.find(({ name }) => name === window)).toMatchObject({ status: 'passed', verdict: 'one effect' })
  })
})

test.concurrent.for(FROZEN.flatMap(suitesOf))('the tests in %s still pass', { timeout: 600_000 }, async (file) => {
  await runExample(file, {}, 540_000)
})
