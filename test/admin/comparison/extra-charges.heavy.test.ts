/** An extra charge of a statement: its refund, and its row after a person has accounted for it. */
import { Readable } from 'node:stream'
import { describe, expect, onTestFinished, test } from 'vitest'
import { accountedRowsOf, operationsWithAccountedRow } from '../../../src/admin/search/accounted-rows.ts'
import { CallSearch } from '../../../src/admin/search/calls.ts'
import type { Store } from '../../../src/contracts/store/store.ts'
import { identify } from '../../../src/domain/operation/identity.ts'
import { keyRing } from '../../../src/encryption/key-ring.ts'
import { createOnce, type EncryptionKeys, type LiveOp, type StatementRow } from '../../../src/index.ts'
import { openStatement } from '../../../tools/statement/read.ts'
import { sharedMongo } from '../../support/mongodb.ts'
import { keyOf } from '../../support/scenes/card.ts'
import { ANN } from '../orders.ts'
import { pay } from '../search/orders.ts'
import { searchedStores } from '../search/stores.ts'

const MODES = [
  ['plain', undefined],
  ['encrypted', { current: 'a', keys: { a: keyOf(1) } }],
] as const
const EXTRA = { id: 'ch_extra', amount: '12.50', currency: 'EUR' }
const FEE = { id: 'fee_1', amount: '0.35', currency: 'EUR' }

describe.each(searchedStores(sharedMongo))('on %s', (_name, harness) => {
  async function open(encryption?: EncryptionKeys) {
    const opened = await harness.open()
    const store: Store<unknown> = opened.store
    const once = createOnce({ store, quiet: true, purge: false, encryption })
    onTestFinished(() => once.close().then(() => opened.close()))
    const finder = (await store.callFinder?.()) ?? expect.unreachable()
    const search = new CallSearch(finder, encryption ? [keyRing(encryption)] : [], new Set())
    const accounted = async (id: string) =>
      (await accountedRowsOf(store, search, id, await store.jobs.steps(id)))({ effect: 'charge', atMs: 0 })
    const find = (providerId: string) => operationsWithAccountedRow(store, search, providerId)
    const account = (id: string, rows: number | null, row?: StatementRow) =>
      once.admin.accountForRows({ id, effect: 'charge', rows, row }, ANN)
    return { store, once, accounted, find, account }
  }

  test.for(MODES)('accounted rows keep their ids and amounts until an undo or an erasure: %s', async ([, keys]) => {
    const { store, once, accounted, find, account } = await open(keys)
    const id = await pay(once, 'order-1', { id: 'ch_1' })
    const stored = async () => (await store.jobs.steps(id)).map(({ name, result }) => name + result).join()
    await account(id, 2, { ...FEE, amount: '-0.35' })
    for (const rows of [3, 3]) await account(id, rows, EXTRA)
    expect(await accounted(id)).toEqual({ count: 3, byPlace: 0, rows: [FEE, EXTRA] })
    expect([await find('ch_extra'), await find('ch_other')]).toEqual([[id], []])
    expect((await stored()).includes('ch_extra')).toBe(keys === undefined)
    expect(JSON.stringify([await once.admin.audit(), await once.admin.show({ id })])).not.toMatch(/ch_extra|#row/)

    await account(id, null)
    expect([await accounted(id), await find('ch_extra')]).toEqual([{ count: 0, byPlace: 0, rows: [] }, []])
    await account(id, 2, EXTRA)
    expect(await accounted(id)).toEqual({ count: 2, byPlace: 0, rows: [EXTRA] })

    await once.admin.erase({ scope: 'acme' }, ANN)
    expect(await account(id, 3, FEE)).toBe('accounted')
    expect([await accounted(id), await find('ch_extra')]).toEqual([{ count: 3, byPlace: 3, rows: [] }, []])
    expect(await stored()).not.toMatch(/ch_extra|fee_1/)
  })

  test.for(MODES)('an unfinished operation continues after its row was accounted for: %s', async ([, keys]) => {
    const { once, accounted, account } = await open(keys)
    const order = { scope: 'acme', key: crypto.randomUUID(), payload: null }
    const { id } = identify(order.scope, order.key)
    const charge = (op: LiveOp<unknown>) =>
      op.effect('charge', { request: null, delivery: 'keyed', call: () => 'ch_1' })
    await once.run(order, (op) => charge(op).then(() => Promise.reject(new Error('down')))).catch(() => {})
    await account(id, 2, EXTRA)
    expect(JSON.stringify(await once.run(order, charge))).toContain('ch_1')
    expect(await accounted(id)).toEqual({ count: 2, byPlace: 0, rows: [EXTRA] })
  })

  test.for(MODES)('an act accepts the row that it names and no other, in any order: %s', async ([, keys]) => {
    const { once, account, accounted } = await open(keys)
    const id = await pay(once, 'order-1', { id: 'ch_1' })
    async function reported(...extra: StatementRow[]) {
      const rows = [...extra, { ...EXTRA, id: 'ch_1' }].map((row) => ({ ...row, reference: 'order-1' }))
      const period = { fromMs: Date.now() - 86_400_000, toMs: Date.now() + 86_400_000 }
      const { differences } = await once.admin.compare(rows, { effect: 'charge', ...period })
      return differences.map(({ row }) => row?.id)
    }
    await account(id, 3, FEE)
    expect([await reported(EXTRA, FEE), await reported(FEE, EXTRA)]).toEqual([['ch_extra'], ['ch_extra']])
    await account(id, 2, EXTRA)
    expect([await reported(EXTRA, FEE), await accounted(id)]).toMatchObject([[], { count: 3 }])
  })

  test.for(MODES)('the difference of an extra charge names its refund: %s', async ([, keys]) => {
    const { once } = await open(keys)
    await pay(once, 'order-1', { id: 'ch_1' })
    async function sentence(...more: string[]) {
      const rows = [...more, 'charge,ch_extra,,order-1,12.50,eur', 'charge,ch_1,,order-1,12.50,eur']
      const text = ['reporting_category,source_id,charge_id,order,gross,currency', ...rows].join('\n')
      const statement = await openStatement(Readable.from([Buffer.from(text)]))
      const streamed: unknown[] = []
      const period = { fromMs: Date.now() - 86_400_000, toMs: Date.now() + 86_400_000 }
      const options = { effect: 'charge', ...period, onDifference: (one: unknown) => streamed.push(one) }
      const { differences } = await once.admin.compare(statement.rows, options)
      expect(differences).toMatchObject([{ kind: 'twice', row: EXTRA }])
      expect(streamed).toEqual(differences)
      return differences[0]?.sentence
    }
    const refund = (reference: string, amount: number) =>
      once.run({ scope: 'acme', key: `refund-${reference}`, payload: null }, (op) => {
        const facts = { amount, currency: 'EUR', reference, direction: 'refund' } as const
        return op.effect('refund', { request: null, delivery: 'keyed', facts, call: () => ({ id: `re_${amount}` }) })
      })
    expect(await sentence('fee,fee_1,ch_extra,,-0.35,eur')).toMatch(/^The call already has a row in line 4/)
    expect(await sentence('refund,re_1,ch_extra,,-12.50,eur')).toMatch(/^Line 2 gives back the same amount/)
    await refund('order-1', 100)
    expect(await sentence()).toMatch(/^The order has a stored refund of 1.00 EUR/)
    await refund('ch_extra', 1250)
    expect(await sentence()).toMatch(/^This extra charge was refunded: .*12.50 EUR. Do not refund it again/)
  })
})
