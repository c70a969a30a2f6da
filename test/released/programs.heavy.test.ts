/**
 * Programs that earlier versions documented, word for word: `test/released/COMMIT` holds those of one commit, written by
 * scripts/docs/freeze-examples.ts. They are never edited. A failure here is a break for users, unless a vendor's package
 * changed. `npm run check -- build released` compiles all of them.
 */
import { readdirSync } from 'node:fs'
import { afterAll, beforeAll, describe, type TestContext, test } from 'vitest'
import { type RedisService, startRedis } from '../../tools/services/redis.ts'
import { createDatabase } from '../support/database.ts'
import { runExample } from '../support/example.ts'
import { placesOneOrder } from '../support/http/order-example.ts'
import { amqpUrl } from '../support/rabbitmq.ts'
import { canStartRedis } from '../support/redis.ts'

const released = readdirSync('test/released', { withFileTypes: true }).filter((entry) => entry.isDirectory())

async function ownDatabase({ onTestFinished }: TestContext): Promise<string> {
  const database = await createDatabase()
  onTestFinished(() => database.drop())
  return database.url
}

describe.skipIf(amqpUrl === null || !canStartRedis).each(released)(
  'programs documented in $name',
  ({ name: commit }) => {
    const folder = `test/released/${commit}`
    let redis: RedisService

    beforeAll(async () => {
      redis = await startRedis()
    })
    afterAll(() => redis.stop())

    test.concurrent.for(readdirSync(`${folder}/run`))('%s still runs', { timeout: 120_000 }, async (name, context) => {
      await runExample(`${folder}/run/${name}`, {
        DATABASE_URL: await ownDatabase(context),
        AMQP_URL: amqpUrl ?? '',
        REDIS_URL: redis.url,
      })
    })

    test.for(readdirSync(`${folder}/examples`).filter((name) => name !== 'orders.mjs'))(
      'the example %s still places an order once',
      async (name, context) =>
        placesOneOrder(`${folder}/examples/${name}`, await ownDatabase(context), 'test/released/tsconfig.json'),
    )
  },
)
