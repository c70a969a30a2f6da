/** A warning names the part that is at fault, and no other. */
import pg from 'pg'
import { afterAll, beforeAll, test, vi } from 'vitest'
import { outside, postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { engineOf } from '../../../src/domain/operation/engine.ts'
import { thrownWords } from '../../../src/domain/provider/failure-text.ts'
import { reportAbandoned } from '../../../src/http/reports/abandoned-requests.ts'
import { memoryBroker } from '../../../tools/memory/broker/index.ts'
import { memory } from '../../../tools/memory/store/index.ts'
import { migratedDatabase } from '../../support/database.ts'
import { hanging } from '../../support/scenes/list.ts'
import { application } from '../../support/scenes/warnings.ts'
import { withWatches } from '../../support/watches.ts'

withWatches()

beforeAll(() => void vi.stubEnv('NODE_ENV', 'development'))
afterAll(() => void vi.unstubAllEnvs())

function queue(paid: () => unknown = () => {}) {
  const broker = memoryBroker()
  broker.queue('orders', { topics: ['paid'] })
  const handlers = { paid: async () => void (await paid()) }
  return { broker, options: { name: 'points', source: broker.source('orders'), orderBy: true, handlers } as const }
}

test.concurrent('unused parts share one line, unless they are drained or a migration still runs', async (t) => {
  const migrating = application(t, { ...memory(), migrate: () => new Promise(() => {}) })
  migrating.once.consumer(queue().options)
  void migrating.once.migrate()
  const { once, warned, warnings } = application(t)
  const kind = once.define('mail', { handler: () => {} })
  once.worker({ kinds: [kind] })
  once.consumer(queue().options)
  once.schedule('nightly', { kind, everyMs: 60_000, payload: null })
  await once.consumer({ ...queue().options, name: 'drained' }).drain()
  await warned('not-started', /: consumer "points", schedule "nightly"\. Call start/)
  t.expect([warnings.length, migrating.warnings]).toEqual([1, []])
})

test.concurrent('a half-done request is reported once, after its caller had time to retry', async (t) => {
  const { once, warnings } = application(t)
  const halfDone = once.run({ scope: 'shop', key: 'one', payload: null }, async (op) => {
    await op.transaction('book', () => null)
    throw new Error('failed')
  })
  await t.expect(halfDone).rejects.toThrow('failed')
  await reportAbandoned(engineOf('test', once), 3_600_000)
  t.expect(warnings).toEqual([])
  for (const stillMs of [0, 0]) await reportAbandoned(engineOf('test', once), stillMs)
  t.expect(warnings).toMatchObject([{ code: 'needs-caller' }])
})

test.concurrent('a consumer that holds the pool is named to the parts that wait', async (t) => {
  const database = await migratedDatabase()
  const pool = new pg.Pool({ connectionString: database.url })
  t.onTestFinished(() => pool.end().then(() => database.drop()))
  const { once, run, add, warned } = application(t, postgres(pool, { transactionsMax: 1 }))
  await add('paid')
  const mail = once.define('mail', { handler: (op) => op.transaction('note', () => null) })
  const startMail = () => outside(() => mail.start({ scope: 'shop', key: 'welcome', payload: null }))
  const { broker, options } = queue(() => startMail().then(() => never))
  run(once.relay({ broker }))
  run(once.consumer(options))
  run(once.worker({ kinds: [mail] }))
  const never: Promise<void> = hanging(t)
  await warned('pool-held', /1 by consumer "points"/)
})

test('the message of a failed job is shown up to the first word that could be data', (t) => {
  t.expect(thrownWords(new Error('SMTP login refused for ada'))).toMatch(/, "SMTP login refused for \.\.\."$/)
})
