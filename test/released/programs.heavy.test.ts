/**
 * The programs that the last release documented. They change only by the upgrade steps of the changelog, so a failure here is
 * a break for users, unless a vendor's package changed. `npm run check -- build released` compiles all of them.
 */
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { afterAll, beforeAll, describe, expect, inject, type TestContext, test, vi } from 'vitest'
import { drill } from '../../tools/drill/drill.ts'
import { freePort } from '../../tools/services/postgres.ts'
import type { RabbitService } from '../../tools/services/rabbitmq.ts'
import { type RedisService, startRedis } from '../../tools/services/redis.ts'
import { createDatabase } from '../support/database.ts'
import { needsBroker, runExample } from '../support/example.ts'
import { FROZEN } from '../support/frozen/examples.ts'
import { changedIn, FURTHER_SERVER } from '../support/frozen/programs.ts'
import { placesOneOrder } from '../support/http/order-example.ts'
import { canStartNode } from '../support/rabbitmq.ts'
import { canStartRedis } from '../support/redis.ts'
import { startChosenRabbit } from '../support/services/versions.ts'
import { sized } from '../support/sized.ts'

const hasBrokers = canStartNode && canStartRedis

const PROGRAMS = changedIn(`${FROZEN}/run`, 'examples/snippets').filter(
  (name) => !FURTHER_SERVER.test(readFileSync(`${FROZEN}/run/${name}`, 'utf8')),
)
const SERVERS = changedIn(`${FROZEN}/examples`, 'examples/frameworks').filter(
  (name) => /\.(mjs|ts)$/.test(name) && name !== 'orders.mjs',
)

/** The release run has the example tests that call `explore`, and CI has the other example tests. */
const isRelease = sized(false, false, true)

function suites(): readonly string[] {
  const folder = `${FROZEN}/projects/tests`
  if (changedIn(folder, 'examples/tests').length === 0) return []
  return readdirSync(folder)
    .filter((name) => name.endsWith('.suite.ts'))
    .map((name) => `${folder}/${name}`)
    .filter((file) => readFileSync(file, 'utf8').includes('explore(') === isRelease)
}

// Two programs use the processors while a third one waits.
vi.setConfig({ maxConcurrency: 3 })

const vhostOf = (name: string): string => name.replaceAll(/\W/g, '-')

async function ownDatabase({ onTestFinished }: TestContext): Promise<string> {
  const database = await createDatabase()
  onTestFinished(() => database.drop())
  return database.url
}

describe.skipIf(!existsSync(`${FROZEN}/run`))('programs of the last release', () => {
  let rabbit: RabbitService | undefined
  let redis: RedisService | undefined
  beforeAll(async () => {
    const withBroker = PROGRAMS.filter((name) => needsBroker(readFileSync(`${FROZEN}/run/${name}`, 'utf8')))
    if (!hasBrokers || withBroker.length === 0) return
    rabbit = await startChosenRabbit()
    // Several programs declare queues of the same names.
    await rabbit.addVhosts(withBroker.map(vhostOf))
    redis = await startRedis()
  })
  afterAll(() => Promise.all([rabbit?.stop(), redis?.stop()]))

  test.concurrent.for(PROGRAMS)('%s still runs', async (name, context) => {
    const code = readFileSync(`${FROZEN}/run/${name}`, 'utf8')
    context.skip(needsBroker(code) && !hasBrokers, 'needs RabbitMQ and Redis')
    const printed = await runExample(`${FROZEN}/run/${name}`, {
      DATABASE_URL: await ownDatabase(context),
      AMQP_URL: rabbit?.urlOf(vhostOf(name)) ?? '',
      REDIS_URL: redis?.url ?? '',
      PORT: String(await freePort()),
    })
    const [, output] = code.split('\n// Output:\n')
    if (output !== undefined) context.expect(printed).toBe(output.replaceAll(/^\/\/ ?/gm, '').trimEnd())
  })

  test.concurrent.for(SERVERS)('the example %s still places an order once', async (name, context) =>
    placesOneOrder(`${FROZEN}/examples/${name}`, await ownDatabase(context)),
  )

  test('a drill file still passes a window', async () => {
    const window = 'kill after http:POST /v1/charges'
    const options = { databaseUrl: inject('postgresUrl'), throwAway: 'postgres', only: [window] }
    const { windows } = await drill(`${FROZEN}/projects/drills/charge.drill.ts`, options)
    expect(windows.find(({ name }) => name === window)).toMatchObject({ status: 'passed', verdict: 'one effect' })
  })
})

test.concurrent.for(suites())('the tests in %s still pass', { timeout: 600_000 }, async (file) => {
  await runExample(file, {}, 540_000)
})
