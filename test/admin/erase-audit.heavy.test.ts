/** `once.admin.erase` and the error texts that releases before 0.3.0 copied into the audit. */
import { randomUUID } from 'node:crypto'
import pg from 'pg'
import { expect, onTestFinished, test } from 'vitest'
import { postgres } from '../../src/adapters/stores/postgres/index.ts'
import { identify } from '../../src/domain/operation/identity.ts'
import { createOnce, type EraseReference } from '../../src/index.ts'
import { migratedDatabase } from '../support/database.ts'
import { columnsWith } from '../support/dump.ts'
import { ACT } from '../support/scenes/encrypted-shop.ts'

const TEXT = 'Declined card-of-ann'
const BY_HEADER = { messages: { header: 'customer', value: 'ann' } }
const AUDIT = { id: 'audit' }

/** Each test has its own database, because the audit cannot be emptied. */
async function shop() {
  const database = await migratedDatabase()
  const { url } = database
  const pool = new pg.Pool({ connectionString: url })
  onTestFinished(async () => {
    await pool.end()
    await database.drop()
  })
  const once = createOnce({ store: postgres(pool), quiet: true })
  const audited = (act: string, subject: string, detail: object) =>
    pool.query(
      "insert into effectively_once.audit (actor, act, subject, reason, detail) values ('eve', $1, $2, 'why', $3)",
      [act, subject, JSON.stringify(detail)],
    )
  const isComplete = async (reference: EraseReference, dryRun = false) =>
    (await once.admin.erase(reference, { ...ACT, dryRun, batchRows: 2 })).complete
  return { url, pool, once, audited, isComplete }
}

test("T7: the error text of an operation is reported for its scope, and for every scope after the operation's purge", async () => {
  const { pool, once, audited, isComplete } = await shop()
  const named = { scope: ['ann', 'pay'], key: 'k' }
  const { id } = identify(named.scope, named.key)
  await once.transaction({ ...named, payload: null }, () => 1)
  for (const reason of [null, 'claims', 'STEP_CHANGED']) await audited('operation.resolve', id, { reason })
  expect(await isComplete({ scope: 'ann' })).toBe(true)
  await audited('operation.redrive', id, { reason: TEXT })
  for (const reference of [{ scope: 'ann' }, named, { id }]) expect(await isComplete(reference)).toBe(false)
  for (const reference of [{ scope: 'bob' }, { scope: ['ann', 'mail'] }, { id: randomUUID() }, BY_HEADER]) {
    expect(await isComplete(reference)).toBe(true)
  }
  await pool.query('delete from effectively_once.operation')
  expect([await isComplete({ scope: 'bob' }), await isComplete(BY_HEADER)]).toEqual([false, false])
})

test('T7, I16: the next step removes the error texts, keeps the rest, is recorded, and leaves the audit closed', async () => {
  const { pool, once, audited, isComplete } = await shop()
  await audited('outbox.redrive', randomUUID(), { attempts: 1, lastError: TEXT, history: { parked: TEXT } })
  await audited('outbox.discard', randomUUID(), { attempts: 2, lastError: TEXT })
  await audited('inbox.discard', `billing/${randomUUID()}`, { attempts: 3, lastError: TEXT })
  expect(await isComplete({ scope: 'ann' })).toBe(true)
  await audited('operation.resolve', randomUUID(), { claims: 4, reason: TEXT })
  const { left } = await once.admin.erase(BY_HEADER, ACT)
  expect(left).toMatchObject([{ of: 'audit', ...AUDIT, next: expect.stringContaining('`erase --id audit`') }])
  expect([await isComplete(AUDIT, true), await columnsWith(pool, TEXT)]).toEqual([true, ['audit.detail']])

  expect([await isComplete(AUDIT), await isComplete(BY_HEADER), await columnsWith(pool, TEXT)]).toEqual([
    true,
    true,
    [],
  ])
  const { rows } = await pool.query('select actor, reason, detail::json from effectively_once.audit order by seq')
  const details = [{ attempts: 1 }, { attempts: 2 }, { attempts: 3 }, { claims: 4 }]
  expect(rows).toEqual([
    ...details.map((detail) => ({ actor: 'eve', reason: 'why', detail })),
    { ...ACT, detail: { entries: [1, 2, 3, 4] } },
  ])
  const change = "set local session_replication_role = replica; update effectively_once.audit set actor = 'bob'"
  await expect(pool.query(change)).rejects.toMatchObject({ code: 'EO012' })
})

test("I16: the application's role cannot remove the texts, and the error names the owner", async () => {
  const { url, pool, audited } = await shop()
  const role = `app_${randomUUID().slice(0, 8)}`
  await pool.query(`create role ${role}; grant usage on schema effectively_once to ${role};
    grant select, insert, update, delete on all tables in schema effectively_once to ${role}`)
  const limited = new pg.Pool({ connectionString: url, options: `-c role=${role}` })
  onTestFinished(() => limited.end())
  const { admin } = createOnce({ store: postgres(limited), quiet: true })
  expect(await admin.erase(AUDIT, ACT)).toMatchObject({ complete: true })
  await audited('outbox.discard', randomUUID(), { lastError: TEXT })
  await expect(admin.erase(AUDIT, ACT)).rejects.toMatchObject({ hint: expect.stringContaining('owner of the tables') })
  expect(await columnsWith(pool, TEXT)).toEqual(['audit.detail'])
})
