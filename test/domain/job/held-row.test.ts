/** An operation whose row is locked by a step of a former owner that commits slowly, or a client that froze in it. */
import { randomUUID } from 'node:crypto'
import pg from 'pg'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { createOnce } from '../../../src/index.ts'
import { eventually } from '../../support/eventually.ts'
import { type JobSetup, openJobs } from '../../support/scenes/jobs.ts'

let setup: JobSetup

beforeAll(async () => {
  setup = await openJobs()
})

afterAll(() => setup.close())

test('SC50: a caller waits for its whole waitMs while a locked row prevents a takeover', async () => {
  const pool = new pg.Pool({ connectionString: setup.url })
  const store = postgres(pool)
  const takeOver = store.jobs.takeOver.bind(store.jobs)
  let refused = 0
  store.jobs.takeOver = async (job) => {
    const answer = await takeOver(job)
    if (answer.kind === 'busy') refused += 1
    return answer
  }
  const once = createOnce({ store })
  const operation = { scope: 'held', key: randomUUID(), payload: null }
  const failing = once.run(operation, () => Promise.reject(new Error('not yet')))
  await expect(failing).rejects.toThrow('not yet')
  const holder = await setup.admin.connect()
  await holder.query('begin')
  await holder.query(`select from effectively_once.operation where state = 'processing' for share`)

  const waiting = once.run(operation, () => 'done', { whenInProgress: 'wait', waitMs: 20_000 })
  const given = waiting.catch((error: unknown) => error)
  await Promise.race([given, eventually('it was refused often', () => refused > 12)])
  await holder.query('commit')
  holder.release()
  expect(await given).toMatchObject({ state: 'succeeded', value: 'done' })
  await pool.end()
})
