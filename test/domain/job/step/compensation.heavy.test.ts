import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { postgres } from '../../../../src/adapters/stores/postgres/index.ts'
import { migrate } from '../../../../src/adapters/stores/postgres/schema/migrate.ts'
import type { Store } from '../../../../src/contracts/store/store.ts'
import { rejected, type SchedulerEvent } from '../../../../src/index.ts'
import { eventually } from '../../../support/eventually.ts'
import { pglitePool } from '../../../support/harnesses/pglite.ts'
import { type JobSetup, openJobs } from '../../../support/scenes/jobs.ts'
import { compensationCases } from './compensation.cases.ts'
import { Booking } from './failures.cases.ts'

let setup: JobSetup

beforeAll(async () => {
  setup = await openJobs()
})

afterAll(() => setup.close())

describe.each([false, true])('postgres, encrypted: %s', (isEncrypted) => {
  compensationCases(() => new Booking(postgres(setup.admin) as Store<unknown>, isEncrypted))
})

test('a schedule does not replace a job that compensates', async () => {
  const { once } = new Booking(postgres(setup.admin) as Store<unknown>)
  const kind = once.define('tick', {
    backoff: { minMs: 3_600_000 },
    whenCancelled: 'end',
    handler(op) {
      op.onRejected('refund', () => Promise.reject(new Error('down')))
      return rejected('sold out')
    },
  })
  /** Runs the schedule until its next tick, and returns what became of the job before. */
  async function tick(): Promise<string | undefined> {
    const events: SchedulerEvent[] = []
    const options = { everyMs: 1_000, pollMs: 100, overlap: 'replace', kind, payload: null } as const
    const schedule = once.schedule('ticks', { ...options, onEvent: (event) => events.push(event) })
    onTestFinished(() => schedule.stop())
    await schedule.start()
    await eventually('it has ticked', () => events.some(({ event }) => event === 'ticked'))
    await schedule.stop()
    return events.find((event) => event.event === 'replaced')?.earlier
  }
  await tick()
  const worker = once.worker({ kinds: [kind] })
  await worker.start()
  await worker.drain()
  await worker.stop()
  expect(await tick()).toBe('kept')
})

describe('PGlite', () => {
  const pool = pglitePool({ pipeline: false })
  beforeAll(async () => void (await migrate(pool)), 120_000)
  afterAll(() => pool.end())
  compensationCases(() => new Booking(postgres(pool) as Store<unknown>))
})
