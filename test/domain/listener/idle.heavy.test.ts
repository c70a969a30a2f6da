import pg from 'pg'
import { expect, onTestFinished, test, vi } from 'vitest'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { createOnce } from '../../../src/index.ts'
import { migratedDatabase } from '../../support/database.ts'
import { eventually } from '../../support/eventually.ts'
import { postgresHarness } from '../../support/harnesses/postgres.ts'
import { countingProxy } from '../../support/round-trips.ts'
import { idleTests } from './idle.cases.ts'

idleTests(postgresHarness({}))

test('a poll of 20 idle listeners takes at most 10 statements, and notices another environment', async () => {
  const database = await migratedDatabase()
  const proxy = await countingProxy(database.url)
  const pool = new pg.Pool({ connectionString: proxy.url })
  const store = postgres(pool, { environment: 'production' })
  const once = createOnce({ store, quiet: true })
  onTestFinished(async () => {
    await once.close()
    await pool.end()
    await database.drop()
  })
  const polls = vi.spyOn(store.inbox as Required<typeof store.inbox>, 'dueConsumers').mock.calls
  const entries = Array.from({ length: 20 }, (_, index) => {
    const name = `listener${index}`
    const work = index % 2 === 0 ? { job: once.define(name, { handler() {} }) } : { handle() {} }
    return [name, { topics: [name], pollMs: 100, ...work }] as const
  })
  const listeners = await once.listen(Object.fromEntries(entries))
  await eventually('the looks of the start have ended', async () => {
    const before = polls.length
    const { roundTrips } = await proxy.count(() => eventually('three polls', () => polls.length >= before + 3))
    return roundTrips <= 3 * 10
  })

  await pool.query(`update effectively_once.progress set position = '"staging"' where name = 'environment'`)
  await eventually('all wait', async () => {
    const all = Object.values((await listeners.health()).listeners)
    expect(all).toHaveLength(20)
    return all.every(({ state, worker }) => state === 'paused' && worker?.state !== 'running')
  })
})
