/** Deleted rows stand for the commits that a fail-over takes back. */
import { randomBytes } from 'node:crypto'
import pg from 'pg'
import { expect, onTestFinished, test } from 'vitest'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { createOnce } from '../../../src/index.ts'
import { migratedDatabase } from '../../support/database.ts'
import { eventually } from '../../support/eventually.ts'

test.for([
  ['plain', {}],
  ['encrypted', { encryption: { current: 'a', keys: { a: randomBytes(32) } } }],
] as const)(
  '%s: a job whose steps from before its sleep are lost during a call ends, and repeats no call',
  async ([, keys]) => {
    const database = await migratedDatabase()
    const pool = new pg.Pool({ connectionString: database.url })
    const other = new pg.Pool({ connectionString: database.url })
    const once = createOnce({ store: postgres(pool), quiet: true, ...keys })
    onTestFinished(async () => {
      await once.close()
      await Promise.all([pool.end(), other.end()])
      await database.drop()
    })
    const seen: string[] = []
    const kind = once.define('order', {
      key: (id: string) => id,
      failuresMax: 1,
      async handler(op) {
        const post = (name: string, meanwhile?: () => Promise<unknown>) =>
          op.effect(name, {
            request: name,
            delivery: 'at-most-once',
            async call() {
              await meanwhile?.()
              return { id: `letter-${seen.push(name)}` }
            },
          })
        await op.transaction('book', async () => void seen.push('book'))
        const welcome = await post('welcome')
        await op.sleep('later', 1)
        const reminder = await post('reminder', () => other.query('delete from effectively_once.step'))
        seen.push(`${welcome.id} ${reminder.id}`)
      },
    })
    await kind.add('ann')
    await once.worker({ kinds: [kind], pollMs: 20 }).start()

    const state = async () => (await other.query('select state from effectively_once.operation')).rows[0].state
    await eventually('the job has ended', async () => (await state()) !== 'processing')
    expect([await state(), seen]).toEqual(['succeeded', ['book', 'welcome', 'reminder', 'book', 'letter-2 letter-3']])
  },
)

test('a fail-over during a final call loses neither the message before it nor the point of no return', async () => {
  const database = await migratedDatabase()
  const pool = new pg.Pool({ connectionString: database.url })
  const other = new pg.Pool({ connectionString: database.url })
  const once = createOnce({ store: postgres(pool), quiet: true })
  onTestFinished(async () => {
    await once.close()
    await Promise.all([pool.end(), other.end()])
    await database.drop()
  })
  const seen: unknown[] = []
  const kind = once.define('withdrawal', {
    key: (id: string) => id,
    whenCancelled: 'compensate',
    async handler(op) {
      op.onRejected('release', () => op.transaction('release', () => void seen.push('release')))
      const verdict = await op.receive('verdict', { timeoutMs: { days: 1 }, mayStay: true })
      await op.effect('payout', {
        request: verdict,
        delivery: 'at-most-once',
        final: true,
        async call(request) {
          await other.query('delete from effectively_once.step')
          return { id: `payout-${seen.push(request)}` }
        },
      })
      await op.sleep('later', { days: 1 })
    },
  })
  await kind.add('ann')
  await kind.send('ann', 'verdict', 'approved')
  await once.worker({ kinds: [kind], pollMs: 20 }).start()

  await expect.poll(() => kind.status('ann'), { timeout: 60_000 }).toMatchObject({ why: { cause: 'sleep' } })
  expect([await kind.cancel('ann'), seen]).toEqual(['decided', [{ timedOut: false, value: 'approved' }]])
})

test('a job is parked if another message has taken the place of a lost one that it had read', async () => {
  const database = await migratedDatabase()
  const pool = new pg.Pool({ connectionString: database.url })
  const other = new pg.Pool({ connectionString: database.url })
  const once = createOnce({ store: postgres(pool), quiet: true })
  const sender = createOnce({ store: postgres(other), quiet: true })
  onTestFinished(async () => {
    await Promise.all([once.close(), sender.close()])
    await Promise.all([pool.end(), other.end()])
    await database.drop()
  })
  const key = (id: string) => id
  const kind = once.define('chat', {
    key,
    async handler(op) {
      await op.receive('line', { timeoutMs: { days: 1 } })
      const call = async () => {
        await other.query('delete from effectively_once.step')
        return await sender.define('chat', { key, handler() {} }).send('ann', 'line', 'second', { id: 'm2' })
      }
      await op.effect('answer', { request: null, delivery: 'at-most-once', call })
    },
  })
  await kind.add('ann')
  await kind.send('ann', 'line', 'first')
  await once.worker({ kinds: [kind], pollMs: 20 }).start()

  const unfinished = async () => (await once.admin.unfinished())[0]
  await expect
    .poll(unfinished, { timeout: 60_000 })
    .toMatchObject({ state: 'parked', reason: expect.stringContaining('lost a message') })
})
