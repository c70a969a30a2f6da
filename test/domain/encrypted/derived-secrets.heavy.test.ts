/** `encryption` without `secrets`, on the data of release 0.6.0, which derived none. */
import pg from 'pg'
import { afterAll, expect, onTestFinished, test } from 'vitest'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { createOnce } from '../../../src/index.ts'
import { codeOf, type Release } from '../../support/released-code.ts'
import { keyOf } from '../../support/scenes/card.ts'
import { databaseForOlderReleases } from '../../support/upgraded-database.ts'

const OLD = { current: 'a', keys: { a: keyOf(1) } }
const NEW = { current: 'b', keys: { a: keyOf(1), b: keyOf(2) } }
const TODAY: Release = { createOnce, postgres }
const former = await codeOf('fb2a5c3')
const database = await databaseForOlderReleases()
const pool = new pg.Pool({ connectionString: database.url })
await pool.query('create table paid (key text)')
afterAll(async () => {
  await pool.end()
  await database.drop()
})

function processOf(release: Release, encryption = OLD) {
  const once = release.createOnce({ store: release.postgres(pool), encryption, quiet: true })
  onTestFinished(() => once.close())
  const ran: string[] = []
  const mail = once.define('mail', { key: String, handler: (_op, order: string) => void ran.push(order) })
  const pay = (key: string) =>
    once.transaction({ scope: 'shop', key, payload: { pin: '4711' } }, async ({ tx }) => {
      await tx.query('insert into paid values ($1)', [key])
    })
  async function work() {
    const working = await once.work()
    await working.drain()
    await working.stop()
  }
  return { once, ran, mail, pay, work }
}

test('today replays the records of 0.6.0', async () => {
  const [old, today] = [processOf(former), processOf(TODAY)]
  await old.pay('order-a')
  expect(await today.pay('order-a')).toMatchObject({ replayed: true })
  expect((await pool.query('table paid')).rows).toEqual([{ key: 'order-a' }])
})

test('today finishes a job of 0.6.0, and recognises its duplicate', async () => {
  const [old, today] = [processOf(former), processOf(TODAY)]
  await old.mail.add('order-c')
  await today.work()
  expect([today.ran, await today.mail.add('order-c')]).toEqual([['order-c'], 'exists'])
})

test('after a rotation, erase by a field lists the jobs that the messages of both releases have caused', async () => {
  for (const [release, customer] of [
    [former, 'ann'],
    [TODAY, 'ann'],
    [TODAY, 'bob'],
  ] as const) {
    const { once, mail } = processOf(release)
    const id = crypto.randomUUID()
    const listeners = await once.listen({
      receipts: { topics: ['paid'], handle: async () => void (await mail.add(id)) },
    })
    await once.transaction({ scope: 'shop', key: id, payload: null }, async ({ outbox }) => {
      await outbox.add({ topic: 'paid', payload: { customer } })
    })
    await listeners.drain()
    await listeners.stop()
    await once.close()
  }
  const { admin } = processOf(TODAY, NEW).once
  const { left } = await admin.erase(
    { messages: { field: 'customer', value: 'ann' } },
    { actor: 'eve', reason: 'asked' },
  )
  expect(left.map(({ reason }) => reason).sort()).toEqual(['caused', 'unmatched'])
})
