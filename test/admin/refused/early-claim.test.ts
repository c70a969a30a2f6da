/** On PostgreSQL a redrive takes two statements, and a worker can claim the job between them. */
import pg from 'pg'
import { expect, onTestFinished, test } from 'vitest'
import { statements } from '../../../src/adapters/stores/postgres/admin/repair/repair.sql.ts'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { ACT } from '../../domain/job/cancel/cancel.cases.ts'
import { migratedDatabase } from '../../support/database.ts'
import { Desk } from './desk.ts'
import { soldOut } from './reopen.cases.ts'

async function parked() {
  const database = await migratedDatabase()
  const pool = new pg.Pool({ connectionString: database.url })
  onTestFinished(() => pool.end().then(() => database.drop()))
  const desk = new Desk(postgres(pool))
  const kind = await desk.refused(soldOut(desk))
  const { text, values } = statements('effectively_once').redrive({ id: desk.id, ...ACT, ifVersion: null })
  return { pool, desk, kind, firstStatement: () => pool.query(text, values) }
}

test("the first statement alone lets a refused refund be sent, and keeps the provider's words out of the audit", async () => {
  const { pool, desk, kind, firstStatement } = await parked()
  expect((await firstStatement()).rows).toMatchObject([{ error: expect.stringContaining('HTTP') }])
  await desk.work(kind)
  expect(desk.done).toEqual(['charge', 'refund', 'free'])
  expect(JSON.stringify((await pool.query('table effectively_once.audit')).rows)).not.toContain('HTTP')
  expect(await desk.once.admin.erase(desk.name, ACT)).toMatchObject({ complete: true })
})

test.each(['shared-id', 'other-secret'])("it keeps the reason %s, on which a webhook's worker acts", async (reason) => {
  const { pool, desk, firstStatement } = await parked()
  await pool.query('update effectively_once.operation set reason = $1', [reason])
  await firstStatement()
  expect(await desk.store.jobs.find(desk.id)).toMatchObject({ state: 'processing', reason })
})
