/** A second charge under one provider key is listed, whichever release and encryption key have stored the result. (I11) */
import pg from 'pg'
import { describe, expect, onTestFinished, test } from 'vitest'
import { mongodb } from '../../src/adapters/stores/mongodb/index.ts'
import { postgres } from '../../src/adapters/stores/postgres/index.ts'
import { createOnce, type EncryptionKeys, found, notApplied } from '../../src/index.ts'
import { sharedMongo } from '../support/mongodb.ts'
import { codeOf } from '../support/released-code.ts'
import { keyOf } from '../support/scenes/card.ts'
import { databaseForOlderReleases, upgradedMongo } from '../support/upgraded-database.ts'

const today = { createOnce, postgres, mongodb }
type Code = typeof today
const released = await codeOf<Code>('21815d9', ['mongodb'])

const ACT = { actor: 'provider', reason: 'webhook' }
const ORDER = { scope: 'orders', key: '8812', payload: null }
const FIRST_KEY = { current: 'k1', keys: { k1: keyOf(1) } }
const ROTATED = { current: 'k2', keys: { k1: keyOf(1), k2: keyOf(2) } }

const PLACES = {
  async PostgreSQL() {
    const database = await databaseForOlderReleases()
    const pool = new pg.Pool({ connectionString: database.url })
    onTestFinished(() => pool.end().then(() => database.drop()))
    return (code: Code) => code.postgres(pool)
  },
  async MongoDB() {
    const { db } = await upgradedMongo(sharedMongo)
    return (code: Code) => code.mongodb(db, { answerTimeoutMs: 60_000 })
  },
}

describe.each(['PostgreSQL', 'MongoDB'] as const)('on %s', (name) => {
  /** The answer for `ch_1` is lost, a person declares that call not applied, and the second call stores `ch_2`. */
  async function chargeTwice(code: Code, firstKeys?: EncryptionKeys, secondKeys = firstKeys) {
    const storeOf = await PLACES[name]()
    const open = (release: Code, encryption: EncryptionKeys | undefined) =>
      release.createOnce<unknown>({ store: storeOf(release), encryption, quiet: true, purge: false })
    const pay = (keys: EncryptionKeys | undefined, call: () => Promise<{ id: string }>) =>
      open(code, keys).run(ORDER, (op) =>
        op.effect('charge', { request: null, delivery: 'at-most-once', settleAfterMs: 0, call }),
      )
    const charge = { scope: ORDER.scope, key: ORDER.key, effect: 'charge' }
    await expect(pay(firstKeys, () => Promise.reject(new Error('no answer')))).rejects.toThrow()
    expect(await open(code, firstKeys).admin.resolve(charge, notApplied(), ACT)).toBe('resolved')
    expect(await pay(secondKeys, async () => ({ id: 'ch_2' }))).toMatchObject({ value: { id: 'ch_2' } })
    return { charge, adminWith: (keys?: EncryptionKeys) => open(today, keys).admin }
  }

  test.for([
    ['0.3.0 stored the result', released, undefined, undefined],
    ['0.3.0 encrypted the result', released, FIRST_KEY, FIRST_KEY],
    ['encryption was turned on since', today, undefined, FIRST_KEY],
    ['the key was rotated since', today, FIRST_KEY, ROTATED],
  ] as const)('only the proof of the other charge lists the call if %s', async ([, code, keysThen, keysNow]) => {
    const { charge, adminWith } = await chargeTwice(code, keysThen)
    const admin = adminWith(keysNow)
    expect(await admin.resolve(charge, found({ id: 'ch_2' }), ACT)).toBe('decided')
    expect(await admin.resolve(charge, found(null), ACT)).toBe('decided')
    expect(await admin.unaccounted()).toEqual([])
    expect(await admin.resolve(charge, found({ id: 'ch_1' }), ACT)).toBe('unaccounted')
    expect(await admin.unaccounted()).toMatchObject([{ effect: 'charge', applied: true }])
  })

  test('a process that cannot decrypt the stored result lists the call as possible', async () => {
    const { charge, adminWith } = await chargeTwice(today, FIRST_KEY, ROTATED)
    const admin = adminWith(FIRST_KEY)
    expect(await admin.resolve(charge, found({ id: 'ch_1' }), ACT)).toBe('unaccounted')
    expect(await admin.unaccounted()).toMatchObject([{ effect: 'charge', applied: false }])
  })
})
