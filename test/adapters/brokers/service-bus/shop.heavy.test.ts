/** Whole programs on Service Bus, as processes of their own. */
import { spawn } from 'node:child_process'
import { once as next } from 'node:events'
import pg from 'pg'
import { expect, test } from 'vitest'
import { serviceBus } from '../../../../src/adapters/brokers/service-bus/index.ts'
import { postgres } from '../../../../src/adapters/stores/postgres/index.ts'
import { createOnce } from '../../../../src/index.ts'
import { isRealNamespace } from '../../../support/azure/namespace.ts'
import { migratedDatabase } from '../../../support/database.ts'
import { eventually } from '../../../support/eventually.ts'
import { runExample } from '../../../support/example.ts'
import { versionsOf } from '../../../support/frozen/programs.ts'
import { programOf } from '../../../support/processes/program.ts'
import { busScene } from '../../../support/scenes/service-bus.ts'
import { expectOneTrace, ONE_TRACE } from '../../otel/through-broker.ts'

const EXAMPLES = versionsOf('examples/azure/service-bus.ts')

test.skipIf(isRealNamespace).for(EXAMPLES)('%s prints its invoice, and ends', async (file, context) => {
  const { namespace } = await busScene(context)
  await namespace.admin.createTopic('shop')
  await namespace.admin.createSubscription('shop', 'billing', { requiresSession: true })
  const database = await migratedDatabase()
  context.onTestFinished(() => database.drop())
  const env = { DATABASE_URL: database.url, SERVICE_BUS: namespace.connectionString }
  expect(await runExample(file, env)).toBe("[ { order_id: 'o-7' } ]")
})

test('I8: after a kill between a commit and its acknowledgement, each event is applied once and in order', async (context) => {
  const { namespace, queue, holds } = await busScene(context, { requiresSession: true })
  const database = await migratedDatabase()
  const pool = new pg.Pool({ connectionString: database.url })
  context.onTestFinished(() => pool.end().then(() => database.drop()))
  await pool.query('create table invoices (position serial, key text, number int)')
  const keys = ['a', 'b', 'c', 'd', 'e']
  const numbers = Array.from({ length: 20 }, (_, number) => number)
  await createOnce({ store: postgres(pool), quiet: true }).transaction(
    { scope: 'orders', key: 'k', payload: null },
    async ({ outbox }) => {
      for (const payload of numbers)
        for (const orderingKey of keys) await outbox.add({ topic: 't', payload, orderingKey })
    },
  )
  const program = await programOf('service-bus-shop.ts')
  const start = (KILL_AFTER: string) => {
    const env = { DATABASE_URL: database.url, SERVICE_BUS: namespace.connectionString, QUEUE: queue, KILL_AFTER }
    const child = spawn(process.execPath, [program], { env, stdio: ['ignore', 'inherit', 'inherit'] })
    const exited = next(child, 'exit')
    context.onTestFinished(async () => void (child.kill('SIGKILL') && (await exited)))
    return exited
  }
  expect(await start('30')).toEqual([null, 'SIGKILL'])
  void start('never')
  await eventually('all invoices', async () => ((await pool.query('select from invoices')).rowCount ?? 0) >= 100)
  await holds(0)
  const { rows } = await pool.query(
    'select key, array_agg(number order by position) as numbers from invoices group by 1 order by 1',
  )
  expect(rows).toEqual(keys.map((key) => ({ key, numbers })))
})

test(ONE_TRACE, async (context) => {
  const { client, queue, source } = await busScene(context)
  const database = await migratedDatabase()
  const pool = new pg.Pool({ connectionString: database.url })
  context.onTestFinished(() => pool.end().then(() => database.drop()))
  const once = createOnce({ store: postgres(pool), quiet: true })
  await expectOneTrace(once, { broker: serviceBus(client, { entity: queue }), source })
})
