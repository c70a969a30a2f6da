/** A redrive leaves a job's reason in its row, and out of the audit, which cannot be erased. */
import pg from 'pg'
import { expect, onTestFinished, test } from 'vitest'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { ACT, ENDS_EARLY } from '../../domain/job/cancel/cancel.cases.ts'
import { migratedDatabase } from '../../support/database.ts'
import { Desk } from './desk.ts'
import { soldOut } from './reopen.cases.ts'

test("a redrive lets a refused refund be sent, and keeps the provider's words out of the audit", async () => {
  const database = await migratedDatabase()
  const pool = new pg.Pool({ connectionString: database.url })
  onTestFinished(() => pool.end().then(() => database.drop()))
  const desk = new Desk(postgres(pool))
  const kind = await desk.refused(soldOut(desk), ENDS_EARLY)
  await desk.once.admin.redrive(desk.name, ACT)
  expect((await desk.store.jobs.find(desk.id))?.reason).toContain('HTTP')
  await desk.work(kind)
  expect(desk.done).toEqual(['charge', 'refund', 'free'])
  expect(JSON.stringify((await pool.query('table effectively_once.audit')).rows)).not.toContain('HTTP')
  expect(await desk.once.admin.erase(desk.name, ACT)).toMatchObject({ complete: true })
})
