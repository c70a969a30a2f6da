/** The gauges on document stores. */
import { expect, test, vi } from 'vitest'
import { QUARANTINE, WAITING } from '../../../src/adapters/stores/mongodb/inbox/documents.ts'
import { mongodb } from '../../../src/adapters/stores/mongodb/index.ts'
import { JOBS, UNACCOUNTED } from '../../../src/adapters/stores/mongodb/job/documents.ts'
import { MESSAGES } from '../../../src/adapters/stores/mongodb/outbox/documents.ts'
import { Sampler } from '../../../src/admin/gauges/sampler.ts'
import { engineOf } from '../../../src/domain/operation/engine.ts'
import { freshDatabase, sharedMongo } from '../../support/mongodb.ts'
import { cosmosScene } from '../../support/scenes/cosmos.ts'
import { UNTIL } from '../../support/scenes/list.ts'

const ROWS = 3_000
const COUNT_MAX = 10
const DAY_MS = 86_400_000

test.skipIf(sharedMongo === undefined)('MongoDB reads few entries of large backlogs', async () => {
  const { db } = await freshDatabase(sharedMongo)
  const at = new Date(Date.now() - DAY_MS)
  const documents: Record<string, (n: number) => object> = {
    [JOBS.name]: (n) => ({
      state: ['processing', 'unknown', 'parked'][n % 3],
      job: { kind: `kind-${n % 2}`, version: 1, createdAt: at, dueAt: n % 3 === 0 ? at : null },
    }),
    [UNACCOUNTED.name]: () => ({ accountedAt: null, foundAt: at }),
    [MESSAGES.name]: (n) => {
      return {
        lane: n % 2,
        seq: n,
        state: ['pending', 'parked', 'quarantined'][n % 3],
        createdAt: at,
        quarantinedAt: at,
      }
    },
    [WAITING.name]: (n) => ({ seq: n, consumer: 'billing', receivedAt: at }),
    [QUARANTINE.name]: () => ({ quarantinedAt: at }),
  }
  for (const [name, documentOf] of Object.entries(documents)) {
    const rows = Array.from({ length: ROWS }, (_, n) => documentOf(n))
    await db.collection(name).insertMany(rows, { bypassDocumentValidation: true })
  }
  await db.command({ profile: 2 })
  const backlogs = Object.values((await (await mongodb(db).inspector?.())?.backlogs?.(COUNT_MAX)) ?? {})
  await db.command({ profile: 0 })
  const inDays = backlogs.map(({ count, oldestMs }) => [count, Math.round(oldestMs / DAY_MS)])
  expect(inDays).toEqual(Array.from({ length: 9 }, () => [COUNT_MAX, 1]))
  const reads = await db.collection('system.profile').find().toArray()
  const most = Math.max(...reads.flatMap(({ keysExamined = 0, docsExamined = 0 }) => [keysExamined, docsExamined]))
  expect(most).toBeGreaterThanOrEqual(COUNT_MAX)
  expect(most).toBeLessThan(ROWS / 10)
})

test('Cosmos DB has the ages of its outbox and inbox, and none of jobs', async (context) => {
  const { once } = await cosmosScene(context)
  const operation = { scope: 'shop', key: 'order-1', partition: 'ada', payload: null }
  await once.transaction(operation, async ({ outbox }) => void (await outbox.add({ topic: 'paid', payload: 1 })))
  const sampler = new Sampler(engineOf('test', once), 0)
  await vi.waitFor(async () => {
    const readings = (await sampler.sample()).filter(({ gauge }) => /^(standstill|sample_failed)/.test(gauge))
    expect(readings.map(({ labels, value }) => [...Object.values(labels), value > 0].join(' '))).toEqual([
      'outbox pending true',
      'outbox parked false',
      'outbox quarantined false',
      'inbox waiting false',
      'inbox quarantined false',
      'operations schedule-shared false',
      'operations ticks-missed false',
      'STORE_UNAVAILABLE false',
      'SCHEMA_MISSING false',
    ])
  }, UNTIL)
})
