/** On PostgreSQL a redrive takes two statements, and a worker can claim the job between them. */
import pg from 'pg'
import { expect, onTestFinished, test } from 'vitest'
import { postgres } from '../../../../src/adapters/stores/postgres/index.ts'
import { statements } from '../../../../src/adapters/stores/postgres/repair/repair.sql.ts'
import { migratedDatabase } from '../../../support/database.ts'
import { ACT } from '../../job/cancel/cancel.cases.ts'
import { Desk } from './desk.ts'
import { soldOut } from './reopen.cases.ts'

test("the first statement alone lets a refused refund be sent, and keeps the provider's words out of the audit", async () => {
  const database = await migratedDatabase()
  const pool = new pg.Pool({ connectionString: database.url })
  onTestFinished(() => pool.end().then(() => database.drop()))
  const desk = new Desk(postgres(pool))
  const kind = await desk.refused(soldOut(desk))
  const { text, values = [] } = statements('effectively_once').redrive({ id: desk.id, ...ACT, ifVersion: null })
  expect((await pool.query(text, [...values])).rows).toMatchObject([{ error: expect.stringContaining('HTTP') }])
  await desk.work(kind)
  expect(desk.done).toEqual(['charge', 'refund', 'free'])
  expect(JSON.stringify((await pool.query('table effectively_once.audit')).rows)).not.toContain('HTTP')
})
