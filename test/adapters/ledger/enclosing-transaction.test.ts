/** A ledger on the store's plain pool, inside a guarded transaction. */
import { randomUUID } from 'node:crypto'
import pg from 'pg'
import Cursor from 'pg-cursor'
import { afterAll, expect, test } from 'vitest'
import { createLedger } from '../../../src/adapters/ledger/index.ts'
import { guardedPool, postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { createOnce, outside, rejected } from '../../../src/index.ts'
import { migratedDatabase } from '../../support/database.ts'

const database = await migratedDatabase()
const pool = new pg.Pool({ connectionString: database.url })
const once = createOnce({ store: postgres(pool) })
const ledger = createLedger(pool, { settleMs: 0 })
afterAll(async () => {
  await pool.end()
  await database.drop()
})

const operation = () => ({ scope: 'shop', key: randomUUID(), payload: null })
const credit = (account: string, amount: bigint) =>
  ledger.post({
    id: randomUUID(),
    movements: [
      { account, amount, currency: 'EUR' },
      { account: 'bank', amount: -amount, currency: 'EUR' },
    ],
  })

test('a refusal takes an entry with it, unless it was posted in outside()', async () => {
  await once.transaction(operation(), async () => {
    await credit('ann', 1n)
    await outside(() => credit('ann', 10n))
    return rejected('no')
  })
  expect(await ledger.balance('ann', 'EUR')).toBe(10n)
})

test('a post that is not awaited commits with the work', async () => {
  await once.transaction(operation(), () => void credit('bob', 1n))
  expect(await ledger.balance('bob', 'EUR')).toBe(1n)
})

test('a work reads its own entries, also as of an instant, and does not wait for itself', async () => {
  await once.transaction(operation(), async () => {
    const { recordedAt } = await credit('eve', 1n)
    expect(await ledger.balance('eve', 'EUR')).toBe(1n)
    expect(await ledger.balance('eve', 'EUR', { asOf: recordedAt })).toBe(1n)
  })
})

test('beside an open cursor a post throws and writes nothing, and after the cursor it joins again', async () => {
  const { id } = await credit('kim', 100n)
  await once.transaction(operation(), async ({ tx }) => {
    const cursor = tx.query(new Cursor('select generate_series(1, 2)'))
    await cursor.read(1)
    await expect(credit('kim', 1n)).rejects.toThrow(/^The ledger cannot write.*open cursor.*outside\(\)/)
    await expect(ledger.reverse(id, { id: randomUUID() })).rejects.toThrow(TypeError)
    await outside(() => credit('kim', 1_000n))
    expect(await ledger.balance('kim', 'EUR')).toBe(1_100n)
    await cursor.close()
    await credit('kim', 10n)
  })
  expect(await ledger.balance('kim', 'EUR')).toBe(1_110n)
})

test.for(['set transaction read only', 'set local role pg_monitor'])('after "%s" a post throws', async (statement) => {
  const posting = once.transaction(operation(), async ({ tx }) => {
    await tx.query(statement)
    await credit('lea', 1n)
  })
  await expect(posting).rejects.toThrow(/^The ledger cannot write/)
  expect(await ledger.balance('lea', 'EUR')).toBe(0n)
})

test.for([
  ['plain', ledger],
  ['guarded', createLedger(guardedPool(pool))],
] as const)(
  'on a %s pool, hold joins the work, so two of five purchases of 400 from 1000 succeed',
  async ([name, books]) => {
    await credit(name, 1_000n)
    const buy = () =>
      once.transaction(operation(), async () => {
        await books.hold(name)
        if ((await books.balance(name, 'EUR')) >= 400n) await credit(name, -400n)
      })
    await Promise.all(Array.from({ length: 5 }, buy))
    expect(await books.balance(name, 'EUR')).toBe(200n)
    const outsideWork = { code: 'NOT_A_TRANSACTION' }
    await expect(books.hold(name)).rejects.toMatchObject(outsideWork)
    await expect(once.transaction(operation(), () => outside(() => books.hold(name)))).rejects.toMatchObject(
      outsideWork,
    )
  },
)
