/** The keys of children whose kind has no `key`: after a restore, in a later run, and as release 0.5.0 has stored them. */
import pg from 'pg'
import { expect, onTestFinished, test } from 'vitest'
import { postgres } from '../../../../src/adapters/stores/postgres/index.ts'
import { createOnce } from '../../../../src/index.ts'
import { startPostgres } from '../../../../tools/services/postgres.ts'
import { codeOf, type Release } from '../../../support/released-code.ts'
import { takeBackup } from '../../../support/services/standby.ts'
import { databaseForOlderReleases } from '../../../support/upgraded-database.ts'

const TODAY: Release = { createOnce, postgres }
const MARCH = { scope: 'firm', key: 'march', payload: null }

async function database() {
  const server = await startPostgres()
  onTestFinished(() => server.stop())
  return server
}

interface Firm {
  readonly payees: readonly string[]
  /** The payee of each provider key. */
  readonly paid: Map<string, string>
  readonly release?: Release
  readonly afterStart?: () => void
  readonly currentKey?: 'old' | 'new'
}

/** The payroll has one department as a child, whose children pay. */
async function payrollAt({ url }: { readonly url: string }, firm: Firm) {
  const { payees, paid, release = TODAY, afterStart, currentKey } = firm
  const encryption = currentKey && { current: currentKey, keys: { old: Buffer.alloc(32, 1), new: Buffer.alloc(32, 2) } }
  const pool = new pg.Pool({ connectionString: url })
  onTestFinished(() => pool.end())
  const once = release.createOnce({ store: release.postgres(pool), quiet: true, encryption })
  await once.migrate()
  const payout = once.define('payout', {
    handler: (op, request: string) =>
      op.effect('pay', {
        request,
        delivery: 'keyed',
        call: (payee, call) => void paid.set(call.idempotencyKey, payee),
      }),
  })
  const department = once.define('department', {
    handler: async (op) => void (await op.startChildren('payouts', payout, payees)),
  })
  const payroll = once.define('payroll', {
    backoff: { minMs: 3_600_000, maxMs: 3_600_000 },
    async handler(op) {
      await op.startChildren('departments', department, ['sales'])
      afterStart?.()
    },
  })
  async function work() {
    const worker = await once.work()
    await worker.drain()
    await worker.stop()
  }
  return { once, pool, payroll, work }
}

test.for([
  ['that waited in the backup', 'march', true, false],
  ['whose encryption key has changed', 'march', true, true],
  ['of a tick that is started again', 'payroll@2027-03-31T00:00:00.000Z', false, false],
] as const)(
  'after a restore, a parent %s pays nobody twice, although its list has shifted',
  async ([, key, isInBackup, isEncrypted]) => {
    const [server, paid] = [await database(), new Map<string, string>()]
    const before = await payrollAt(server, { payees: ['b', 'c', 'c'], paid, ...(isEncrypted && { currentKey: 'old' }) })
    if (isInBackup) await before.payroll.start({ ...MARCH, key })
    const backup = await takeBackup(server)
    await before.payroll.start({ ...MARCH, key })
    await before.work()

    const restored = await backup.restore()
    onTestFinished(() => restored.stop())
    const after = await payrollAt(restored, {
      payees: ['a', 'c', 'b', 'c'],
      paid,
      ...(isEncrypted && { currentKey: 'new' }),
    })
    await after.payroll.start({ ...MARCH, key })
    await after.work()
    expect([...paid.values()].sort()).toEqual(['a', 'b', 'c', 'c'])
  },
)

test("a later run of the parent's key gets new children", async () => {
  const paid = new Map<string, string>()
  const { pool, payroll, work } = await payrollAt(await database(), { payees: ['a'], paid })
  await payroll.start(MARCH).then(work)
  await pool.query(`update effectively_once.operation set expires_at = now() where kind = 'payroll'`)
  await payroll.start(MARCH).then(work)
  expect([...paid.values()]).toEqual(['a', 'a'])
})

test('children that 0.5.0 has started are not started again', async () => {
  const [server, paid, release] = [await databaseForOlderReleases(), new Map<string, string>(), await codeOf('ef7a131')]
  onTestFinished(() => server.drop())
  const afterStart = () => {
    throw new Error('the process is replaced')
  }
  const today = await payrollAt(server, { payees: ['a', 'b'], paid })
  const former = await payrollAt(server, { payees: ['a', 'b'], paid, release, afterStart })
  await former.payroll.start(MARCH).then(former.work)
  await today.pool.query(`delete from effectively_once.step where name = 'departments:1'`)
  await today.pool.query(`update effectively_once.operation set due_at = now() where kind = 'payroll'`)
  await today.work()
  expect([...paid.values()].sort()).toEqual(['a', 'b'])
  const state = (await today.once.admin.show(MARCH))?.state
  expect(state).toBe('succeeded')
})
