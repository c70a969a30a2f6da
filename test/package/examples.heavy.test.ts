/** The programs in examples/, as processes of their own on empty servers. */
import { readdirSync } from 'node:fs'
import { afterAll, beforeAll, expect, test, vi } from 'vitest'
import { freePort } from '../../tools/services/postgres.ts'
import { type RedisService, startRedis } from '../../tools/services/redis.ts'
import { createDatabase } from '../support/database.ts'
import { needsBroker, type Program, programs, runExample } from '../support/example.ts'
import { sharedKafka } from '../support/kafka.ts'
import { openDatabase, sharedMongo } from '../support/mongodb.ts'
import { amqpUrl } from '../support/rabbitmq.ts'
import { canStartRedis } from '../support/redis.ts'
import { everyNthInCi } from '../support/sized.ts'

// One program uses the processor while the other one waits.
vi.setConfig({ maxConcurrency: 2 })

const brokers = amqpUrl !== null && canStartRedis && sharedKafka !== undefined

let redis: RedisService | undefined
beforeAll(async () => {
  if (canStartRedis) redis = await startRedis()
})
afterAll(() => redis?.stop())

async function run(file: string): Promise<string> {
  const database = await createDatabase()
  try {
    return await runExample(file, {
      DATABASE_URL: database.url,
      AMQP_URL: amqpUrl ?? '',
      KAFKA_BROKERS: sharedKafka?.brokers.join() ?? '',
      REDIS_URL: redis?.url ?? '',
      PORT: String(await freePort()),
    })
  } finally {
    await database.drop()
  }
}

async function printsOutput({ file, output }: Program): Promise<void> {
  expect(await run(file)).toBe(output)
}

const CLAIM = '$file prints the output in its last comment'
// These share their brokers, so they run one by one.
test.skipIf(!brokers).for(programs().filter(({ code }) => needsBroker(code)))(CLAIM, printsOutput)
test.skipIf(sharedMongo === undefined).for(programs().filter(({ code }) => code.includes('MONGODB_URL')))(
  CLAIM,
  async ({ file, output }, { onTestFinished }) => {
    const database = await openDatabase(sharedMongo)
    onTestFinished(() => database.close())
    expect(await runExample(file, { MONGODB_URL: database.url, PORT: String(await freePort()) })).toBe(output)
  },
)
// The tests of SQS run its program, on their server.
const others = programs().filter(({ code }) => !needsBroker(code) && !/SQS_ENDPOINT|MONGODB_URL/.test(code))
test.concurrent.for(everyNthInCi(5, others))(CLAIM, printsOutput)

/** These are long explorations, so the release run has them, in ./explored-booking, ./explored-market and ./explored-subscriptions. */
const LONG = ['explore.test.ts', 'market.test.ts', 'subscriptions.test.ts']

/** A test that fails there ends its process with an error. */
const suites = readdirSync('examples/tests').filter((name) => name.endsWith('.test.ts') && !LONG.includes(name))

test.concurrent.for(suites)('examples/tests/%s passes', { timeout: 600_000 }, async (name) => {
  await runExample(`examples/tests/${name}`, {}, 540_000)
})
