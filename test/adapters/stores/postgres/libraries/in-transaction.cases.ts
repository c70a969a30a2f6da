/** `once.in` and `startIn` on the transaction of a library. */
import { expect, test } from 'vitest'
import { postgres } from '../../../../../src/adapters/stores/postgres/index.ts'
import { type Claim, createOnce, type LibraryTransaction, type Operation } from '../../../../../src/index.ts'
import type { Library, Name } from './library.ts'
import { failed, newOperation, observer, once, pool, run, written } from './stage.ts'

/** Placeholders of every library, and texts that a library or an array literal could read as something else. */
const TEXTS = ['it\'s "?" \\? $1 $$ :a {,} \\x00 \u{1F600}', '2026-01-31T12:00:00.000Z', 'null']
const MESSAGE = { topic: 'order.created.v1', payload: null }
const kind = once.define('mail', { handler: async (_op, payload: unknown) => JSON.stringify(payload) })

async function claimed(tx: LibraryTransaction, operation: Operation): Promise<Claim> {
  const answer = await once.in(tx).claim(operation)
  if (answer.kind !== 'claimed') throw new Error(answer.kind)
  return answer.claim
}

async function messages(): Promise<unknown[]> {
  const { rows } = await observer.query('select ordering_key from effectively_once.outbox order by seq')
  return rows.map((row) => row.ordering_key)
}

export function inTransactionCases(library: Library, name: Name | 'Prisma 8'): void {
  const claim = (operation: Operation) => library.transaction((tx) => once.in(tx).claim(operation))

  test.each(['alone', 'in a work'])('outcome, messages and job share the fate of its transaction %s', async (where) => {
    const [operation, job] = [newOperation(), newOperation()]
    const keyed = TEXTS.map((orderingKey) => ({ ...MESSAGE, orderingKey }))
    const place = (fails: boolean) =>
      library.transaction(async (tx) => {
        const own = await claimed(tx, operation)
        await library.insert('order', tx)
        await once.in(tx).outbox.add([MESSAGE, ...keyed])
        for (const message of keyed) await once.in(tx).outbox.add(message)
        expect(await kind.startIn(tx, job)).toBe('started')
        await once.in(tx).succeed(own, TEXTS)
        if (fails) throw failed
      })
    const both = async () => {
      await expect(place(true)).rejects.toBe(failed)
      await place(false)
    }
    await (where === 'alone' ? both() : run(both))
    expect([await written(), await messages()]).toEqual([['order'], [null, ...TEXTS, ...TEXTS]])
    expect(await claim(operation)).toMatchObject({ kind: 'replay', outcome: { value: TEXTS } })
    expect(await claim({ ...operation, payload: 1 })).toEqual({ kind: 'mismatch' })
    expect(await library.transaction((tx) => kind.startIn(tx, job))).toBe('exists')
    for (const whenExists of ['replace', 'latest'] as const) {
      const other = { ...job, payload: whenExists }
      expect(await library.transaction((tx) => kind.startIn(tx, other, { whenExists }))).toBe('replaced')
    }
  })

  test.each(['alone', 'in a work'])(
    'an unawaited message ends with its savepoint, and concurrent ones stay %s',
    async (where) => {
      const place = () =>
        library.transaction(async (tx) => {
          const add = (orderingKey: string) => once.in(tx).outbox.add({ ...MESSAGE, orderingKey })
          await library.rows('savepoint part', tx)
          await Promise.all([add('undone').catch(() => {}), library.rows('rollback to savepoint part', tx)])
          await Promise.all(['a', 'b', 'c'].map(add))
        })
      await (where === 'alone' ? place() : run(place))
      expect((await messages()).map(String).sort()).toEqual(['a', 'b', 'c'])
    },
  )

  test.each(['alone', 'in a work'])('an unawaited job ends with its savepoint %s', async (where) => {
    const [undone, kept] = [newOperation(), newOperation()]
    const place = () =>
      library.transaction(async (tx) => {
        await library.rows('savepoint part', tx)
        await Promise.all([kind.startIn(tx, undone).catch(() => {}), library.rows('rollback to savepoint part', tx)])
        await kind.startIn(tx, kept)
      })
    await (where === 'alone' ? place() : run(place))
    expect([await kind.start(undone), await kind.start(kept)]).toEqual(['started', 'exists'])
  })

  test('a key is busy while the transaction that stored its outcome is open', async () => {
    const operation = newOperation()
    await library.transaction(async (tx) => {
      await once.in(tx).succeed(await claimed(tx, operation), null)
      await expect(once.transaction(operation, () => null)).rejects.toMatchObject({ code: 'OPERATION_IN_PROGRESS' })
    })
  })

  test('the main object and an ended transaction are refused, also while its connection serves another one', async () => {
    const refused = async (tx: LibraryTransaction) => {
      const error = {
        code: 'NOT_A_TRANSACTION',
        message: expect.stringContaining(`${name} object is not in a transaction`),
      }
      await expect(once.in(tx).claim(newOperation())).rejects.toMatchObject(error)
      await expect(once.in(tx).outbox.add(MESSAGE)).rejects.toMatchObject(error)
      await expect(kind.startIn(tx, newOperation())).rejects.toMatchObject(error)
    }
    const ended = async () => {
      let stale = library.db
      await library.transaction(async (tx) => {
        stale = tx
      })
      await refused(stale)
      await library.transaction(() => refused(stale))
    }
    await refused(library.db)
    await ended()
    await run(ended)
    expect(await messages()).toEqual([])
  })

  test('a lost race, a failed transaction and missing tables have their codes', async () => {
    const operation = newOperation()
    const lost = library.transaction(async (tx) => {
      const own = await claimed(tx, operation)
      await once.transaction(operation, () => null, { optimistic: true })
      await once.in(tx).succeed(own, null)
    })
    await expect(lost).rejects.toMatchObject({ code: 'OPERATION_IN_PROGRESS' })
    const swallowed = library.transaction(async (tx) => {
      await library.rows("select fail('22012')", tx).catch(() => {})
      await once.in(tx).outbox.add(MESSAGE)
    })
    await expect(swallowed).rejects.toMatchObject({ code: 'NOT_A_TRANSACTION' })
    const bare = createOnce({ store: postgres(pool, { schema: 'missing' }) })
    await expect(library.transaction((tx) => bare.in(tx).claim(operation))).rejects.toMatchObject({
      code: 'SCHEMA_MISSING',
    })
  })

  test('the store finds the state of an error that the library and the application have wrapped', async () => {
    const { operations } = postgres(pool)
    for (const [state, failure] of [
      ['40001', 'retry'],
      ['40P01', 'retry'],
      ['23505', 'other'],
    ]) {
      const cause = await library.rows(`select fail('${state}')`).catch((error: unknown) => error)
      expect(operations.failureOf(new Error('not saved', { cause }))).toBe(failure)
    }
  })
}
