/** The ids of a step's events. MongoDB takes the same cases in ../../../admin/repair/restored.heavy.test.ts. */
import pg from 'pg'
import { describe, expect, onTestFinished, test } from 'vitest'
import { guardedPool, postgres } from '../../../../src/adapters/stores/postgres/index.ts'
import { createOnce, currentOutbox } from '../../../../src/index.ts'
import { memory } from '../../../../tools/memory/store/index.ts'
import { migratedDatabase } from '../../../support/database.ts'
import { eventIdTests } from './event-ids.cases.ts'

async function openPool(): Promise<pg.Pool> {
  const database = await migratedDatabase()
  const pool = new pg.Pool({ connectionString: database.url })
  onTestFinished(() => pool.end().then(() => database.drop()))
  return pool
}

describe('memory', () => eventIdTests(async () => memory()))

describe('PostgreSQL', () => {
  eventIdTests(async () => postgres(await openPool()))

  test('an inbox drops the event of a job that runs again on a restored database', async () => {
    const [old, restored] = [await openPool(), await openPool()]
    const shopOn = (pool: pg.Pool) => {
      const once = createOnce({ store: postgres(pool), quiet: true })
      onTestFinished(() => once.close())
      const pay = once.define('pay', {
        key: (order: string) => order,
        handler: (op, order) => op.transaction('book', ({ outbox }) => outbox.add({ topic: 'paid', payload: order })),
      })
      return { once, pay }
    }
    await shopOn(old).pay.add('order-7')
    const backup = await old.query('select row_to_json(job)::text as job from effectively_once.operation job')
    await restored.query(
      'insert into effectively_once.operation select * from json_populate_record(null::effectively_once.operation, $1)',
      [backup.rows[0].job],
    )
    const answers: unknown[] = []
    const inbox = createOnce({ store: memory(), quiet: true }).inbox({ name: 'shipping', handle: () => {} })
    for (const pool of [old, restored]) {
      await shopOn(pool).once.work({ forMs: 10_000 })
      for (const { id, topic, payload } of (await pool.query('select * from effectively_once.outbox')).rows) {
        answers.push(await inbox.receive({ id, type: topic, body: payload }))
      }
    }
    expect(answers).toEqual([{ outcome: 'applied' }, { outcome: 'duplicate' }])
  })

  test("an event that the application's own transaction has rolled back takes no number", async () => {
    const pool = await openPool()
    const [once, guarded] = [createOnce({ store: postgres(pool), quiet: true }), guardedPool(pool)]
    onTestFinished(() => once.close())
    const inOwn = async (end: string) => {
      const client = await guarded.connect()
      await client.query('begin')
      const id = await currentOutbox().add({ topic: 'paid', payload: 1 })
      await client.query(end).finally(() => client.release())
      return id
    }
    const ids: string[] = []
    const attempt = (rollbacks: number) =>
      once.run({ scope: 's', key: 'order-7', payload: null }, (op) =>
        op.transaction('book', async () => {
          for (let n = 0; n < rollbacks; n++) await inOwn('rollback')
          ids.push(await inOwn('commit'), await inOwn('commit'))
          throw new Error('lost')
        }),
      )
    for (const rollbacks of [2, 0]) await expect(attempt(rollbacks)).rejects.toThrow('lost')
    expect(ids.slice(2)).toEqual(ids.slice(0, 2))
    expect(new Set(ids).size).toBe(2)
  })
})
