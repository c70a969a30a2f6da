/** A new database puts its own name into provider keys and event ids. One that the last release has created keeps them. */
import pg from 'pg'
import { describe, expect, onTestFinished, test } from 'vitest'
import { mongodb } from '../../src/adapters/stores/mongodb/index.ts'
import { postgres } from '../../src/adapters/stores/postgres/index.ts'
import type { Store } from '../../src/contracts/store/store.ts'
import { type CallContext, createOnce, type LiveOnce } from '../../src/index.ts'
import { memory } from '../../tools/memory/store/index.ts'
import { createDatabase } from '../support/database.ts'
import { openDatabase, sharedMongo } from '../support/mongodb.ts'
import { codeOf, PREVIOUS } from '../support/released-code.ts'
import { drained, operation } from './shop.ts'

const today = { createOnce, postgres, mongodb }
const released = await codeOf<typeof today>(PREVIOUS, ['mongodb'])

type Code = typeof today
/** Opens one database with the code of a release. */
type Open = (code: Code) => LiveOnce<unknown>

function onceOn(code: Code, store: unknown): LiveOnce<unknown> {
  const once = code.createOnce({ store: store as Store<unknown>, quiet: true, purge: false })
  onTestFinished(() => once.close())
  return once
}

async function emptyPostgres(): Promise<Open> {
  const database = await createDatabase()
  const pool = new pg.Pool({ connectionString: database.url })
  onTestFinished(() => pool.end().then(() => database.drop()))
  return (code) => onceOn(code, code.postgres(pool))
}

async function emptyMongo(): Promise<Open> {
  const { db, close } = await openDatabase(sharedMongo)
  onTestFinished(close)
  return (code) => onceOn(code, code.mongodb(db, { answerTimeoutMs: 60_000 }))
}

/** The provider key and the event id of a tick that is the same in each database. */
async function idsOf(once: LiveOnce<unknown>): Promise<readonly string[]> {
  const ids: string[] = []
  const call = (_: null, { idempotencyKey }: CallContext) => ids.push(idempotencyKey)
  const kind = once.define('close-year', {
    async handler(op) {
      await op.effect('pay', { request: null, delivery: 'keyed', call })
      ids.push(await op.transaction('tell', ({ outbox }) => outbox.add({ topic: 'closed', payload: null })))
    },
  })
  await once.schedule('close-year', { kind, payload: null, cron: '0 0 1 1 *' }).passTick?.()
  await drained(once.worker({ kinds: [kind] }))
  expect(ids).toHaveLength(2)
  return ids
}

test('two new memory stores share no key and no id', async () => {
  const ids = [await idsOf(onceOn(today, memory())), await idsOf(onceOn(today, memory()))]
  expect(new Set(ids.flat()).size).toBe(4)
})

for (const [name, empty, isThere] of [
  ['PostgreSQL', emptyPostgres, true],
  ['MongoDB', emptyMongo, sharedMongo !== undefined],
] as const) {
  async function migratedBy(...releases: Code[]): Promise<Open> {
    const open = await empty()
    for (const code of releases) await open(code).migrate()
    return open
  }

  describe.runIf(isThere)(name, () => {
    test('two new databases share no key and no id', async () => {
      const [first, second] = [await migratedBy(today), await migratedBy(today, today)]
      expect(new Set([...(await idsOf(first(today))), ...(await idsOf(second(today)))]).size).toBe(4)
    })

    test('an upgraded database makes the keys and ids of the last release', async () => {
      const [old, upgraded] = [await migratedBy(released), await migratedBy(released, today)]
      expect(await idsOf(upgraded(today))).toEqual(await idsOf(old(released)))
    })

    test('the last release makes no call on a new database, with or without its check', async () => {
      const old = (await migratedBy(today))(released)
      let calls = 0
      const pay = old.define('pay', {
        handler: (op) => op.effect('pay', { request: null, delivery: 'at-least-once', call: () => ++calls }),
      })
      const REFUSED = /newer|SCHEMA/
      await expect(pay.run(operation('first'))).rejects.toThrow(REFUSED)
      await expect(old.worker({ kinds: [pay] }).start()).rejects.toThrow(REFUSED)
      await expect(old.migrate()).rejects.toThrow(REFUSED)
      expect(calls).toBe(0)
    })
  })
}
