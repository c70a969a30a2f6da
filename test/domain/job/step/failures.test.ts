import pg from 'pg'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { postgres } from '../../../../src/adapters/stores/postgres/index.ts'
import type { Store } from '../../../../src/contracts/store/store.ts'
import type { LiveOp } from '../../../../src/index.ts'
import { memory } from '../../../../tools/memory/store/index.ts'
import { columnsWith } from '../../../support/dump.ts'
import { type JobSetup, openJobs } from '../../../support/scenes/jobs.ts'
import { empty } from '../../../support/tables.ts'
import { Booking, failureCases, isTaken, SECRET } from './failures.cases.ts'

let setup: JobSetup
let pool: pg.Pool
const inMemory = () => memory() as Store<unknown>
const onServer = () => postgres(pool) as Store<unknown>

beforeAll(async () => {
  setup = await openJobs()
  pool = new pg.Pool({ connectionString: setup.url })
})

afterAll(async () => {
  await pool.end()
  await setup.close()
})

describe('memory', () => failureCases(() => new Booking(inMemory())))

test.each([
  [false, ['step.result']],
  [true, []],
])('a stored failure is encrypted (%s) and erased like a result', async (isEncrypted, columns) => {
  await empty(pool)
  const b = new Booking(onServer(), isEncrypted)
  await b.attempt(b.refunding(isTaken))
  await b.attempt(b.refunding(isTaken))
  expect(await columnsWith(pool, SECRET)).toEqual(columns)
  const { scope, key } = b.operation
  expect(await b.once.admin.erase({ scope, key }, { actor: 'ada', reason: 'asked' })).toMatchObject({ complete: true })
  expect((await pool.query('select from effectively_once.step where result is not null')).rowCount).toBe(0)
  expect((await b.once.admin.show({ scope, key }, { data: true }))?.steps).toMatchObject([
    { name: 'seat', state: 'refused', result: undefined },
    { name: 'refund' },
  ])
})

test('a job that finishes an operation gets its stored failure', async () => {
  const b = new Booking(inMemory())
  const handler = b.refunding(isTaken)
  await b.attempt(handler)
  b.free()
  const { scope, key } = b.operation
  const answer = await b.once.admin.finish(
    { scope, key },
    { job: 'book', payload: null },
    { actor: 'ada', reason: 'gone' },
  )
  expect(answer).toMatchObject({ steps: [{ name: 'seat' }, { name: 'refund' }] })
  const worker = b.once.worker({ kinds: [b.once.define('book', { handler })] })
  await worker.start()
  await worker.drain()
  await worker.stop()
  expect([await b.attempt(handler), b.done]).toEqual(['refunded', ['refund']])
})

test('a stored failure that parks its operation shows its message in no warning and no history', async () => {
  const b = new Booking(inMemory())
  const handler = (op: LiveOp<unknown>) => b.seatAndUnlock(op, op.fence === 1n)
  await b.attempt(handler, { failuresMax: 2 })
  expect(await b.attempt(handler, { failuresMax: 2 })).toBe('TAKEN')
  const { scope, key } = b.operation
  expect(b.warnings.map(({ code }) => code)).toContain('job-parked')
  expect(JSON.stringify([b.warnings, await b.once.admin.show({ scope, key })])).not.toContain(SECRET)
})
