/** Messages that stay in memory after a fault: they keep the order of their key, and block no other message. */
import type pg from 'pg'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { eventually } from '../../support/eventually.ts'
import { postgresHarness } from '../../support/harnesses/postgres.ts'
import { openScene, type Scene } from '../../support/scenes/inbox.ts'

const DISCONNECT = 'select pg_terminate_backend(pg_backend_pid())'
/** A cursor with hold is read during COMMIT. */
const DISCONNECT_AT_COMMIT = `declare fault cursor with hold for ${DISCONNECT}`
const FAIL = 'select 1 / 0'
const PASS = 'select'

const query = (tx: unknown, text: string) => (tx as pg.ClientBase).query(text)
let scene: Scene
beforeEach(async () => {
  scene = await openScene(postgresHarness({ pipeline: true }))
})
afterEach(() => scene.close())

test.each([
  ['its first half loses the connection', [FAIL, DISCONNECT]],
  ['the commit of its first half is unresolved', [FAIL, DISCONNECT_AT_COMMIT]],
  ['the commit of its second half is unresolved', [FAIL, PASS, DISCONNECT_AT_COMMIT]],
  ['its commit is unresolved, and the next try fails', [DISCONNECT_AT_COMMIT, FAIL]],
])('I8: a batch keeps the order of a key if %s', async (_, faults) => {
  const ids = await scene.publish(...[1, 2, 3, 4, 5, 6].map((no) => ({ id: `k${no}`, orderingKey: 'k' })))
  const applied: string[] = []
  let calls = 0
  await scene.consume({
    orderBy: true,
    concurrency: 4,
    batchMax: 4,
    async handleBatch({ tx, messages }) {
      const statement = faults[calls++] ?? PASS
      await query(tx, statement)
      if (statement === PASS) applied.push(...messages.map(({ id }) => id))
    },
  })
  await eventually('all are applied', () => applied.length >= ids.length)
  expect(applied).toEqual(ids)
})

test('R34: an unusable message that quarantine rejects does not keep the only slot', async () => {
  const alter = (change: string) =>
    scene.opened.transaction((tx) => query(tx, `alter table effectively_once.inbox_quarantine ${change}`))
  await alter('add constraint rejects check (false)')
  await scene.publish({ id: 'bad' }, { id: 'good' })
  await scene.consume({
    concurrency: 1,
    orderBy({ id }) {
      if (id === 'bad') throw new Error('no key')
      return null
    },
  })
  await eventually('the good message is applied', async () => (await scene.applied('good')) === 1)
  await alter('drop constraint rejects')
  await scene.settled()
  expect(scene.reported('quarantined')).toHaveLength(1)
})
