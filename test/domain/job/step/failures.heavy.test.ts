import { spawn } from 'node:child_process'
import { once as event } from 'node:events'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { postgres } from '../../../../src/adapters/stores/postgres/index.ts'
import { migrate } from '../../../../src/adapters/stores/postgres/schema/migrate.ts'
import type { Store } from '../../../../src/contracts/store/store.ts'
import { identify } from '../../../../src/domain/operation/identity.ts'
import { tcpProxy } from '../../../../tools/services/tcp-proxy.ts'
import { pglitePool } from '../../../support/harnesses/pglite.ts'
import { programOf } from '../../../support/processes/program.ts'
import { type JobSetup, openJobs } from '../../../support/scenes/jobs.ts'
import { bookOrRefund, SEATS } from '../../../support/scenes/refund.ts'
import { endLease } from '../../../support/tables.ts'
import { Booking, failureCases } from './failures.cases.ts'

let setup: JobSetup

beforeAll(async () => {
  setup = await openJobs()
  await setup.admin.query(SEATS)
})

afterAll(() => setup.close())

const seats = async (key: string) => (await setup.admin.query('select from seats where id = $1', [key])).rowCount

test('I12: a process is killed inside its refund: the next one finishes the refund, and leaves the free seat alone', async () => {
  await setup.admin.query("insert into seats values ('killed')")
  const env = { ...process.env, DATABASE_URL: setup.url }
  const child = spawn(process.execPath, [await programOf('refund.ts')], { env, stdio: 'inherit' })
  expect(await event(child, 'exit')).toEqual([null, 'SIGKILL'])
  await setup.admin.query("delete from seats where id = 'killed'")
  await endLease(setup.admin, identify('shop', 'killed').id, 1)
  const outcome = await setup
    .once()
    .run({ scope: 'shop', key: 'killed', payload: null }, (op) => bookOrRefund(op, () => 1))
  expect([outcome.value, await seats('killed')]).toEqual(['refunded', 0])
})

test('a step whose commit got no answer does not fail at its own row, which would lead to a refund', async ({
  onTestFinished,
}) => {
  const proxy = await tcpProxy({ target: { port: Number(new URL(setup.url).port) } })
  onTestFinished(() => proxy.close())
  const once = setup.once({ connectionString: proxy.through(setup.url) })
  const fault = proxy.swallow('effectively-once:job.seal_step ')
  void fault.met.then(() => fault.disarm())
  const outcome = await once.run({ scope: 'shop', key: 'lost', payload: null }, (op) => bookOrRefund(op, () => 1))
  await fault.met
  expect([outcome.value, await seats('lost')]).toEqual(['booked', 1])
})

describe.each([false, true])('postgres, encrypted: %s', (isEncrypted) => {
  failureCases(() => new Booking(postgres(setup.admin) as Store<unknown>, isEncrypted))
})

describe('PGlite', () => {
  const pool = pglitePool({ pipeline: false })
  beforeAll(async () => void (await migrate(pool)), 120_000)
  afterAll(() => pool.end())
  failureCases(() => new Booking(postgres(pool) as Store<unknown>))
})
