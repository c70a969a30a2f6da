/** Providers' exports, compared with the calls in a database as the console does it. */
import { Readable } from 'node:stream'
import pg from 'pg'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { createOnce } from '../../../src/index.ts'
import type { Comparing } from '../../../tools/console/protocol.ts'
import { uploads } from '../../../tools/console/statements/index.ts'
import { LAYOUTS } from '../../../tools/statement/layouts/all.ts'
import { migratedDatabase } from '../../support/database.ts'
import { exportsAt } from './exports.ts'
import { lines, read } from './files.ts'

const PERIOD = { fromMs: Date.now() - 86_400_000, toMs: Date.now() + 86_400_000 }
const EXPORTS = Object.entries(exportsAt(Date.now()))
const PAYMENTS = 'id,Amount,Amount Refunded,Currency,Status,Created (UTC)'

let database: Awaited<ReturnType<typeof migratedDatabase>>
let pool: pg.Pool
let effects = 0

beforeAll(async () => {
  database = await migratedDatabase()
  pool = new pg.Pool({ connectionString: database.url })
})
afterAll(async () => {
  await pool.end()
  await database.drop()
})

/** Makes a call for each id first. The call of `lost` stays in doubt. */
async function compared(ids: readonly string[], text: string, given: Partial<Comparing> = {}) {
  const once = createOnce({ store: postgres(pool), quiet: true })
  const effect = `effect-${++effects}`
  for (const id of ids) {
    const [amount, direction] = given.sign === 'negative' ? ([500, 'refund'] as const) : ([2_000, 'in'] as const)
    const facts = { amount, currency: 'EUR', reference: `order-${id}`, direction }
    const call = () => (id === 'lost' ? Promise.reject(new Error('lost')) : { id })
    const options = { request: null, delivery: 'at-most-once', patienceMs: 0, facts, call } as const
    await once.run({ scope: effect, key: id, payload: null }, (op) => op.effect(effect, options)).catch(() => {})
  }
  return await uploads.compare(
    { admin: once.admin, person: { name: 'ann', role: 'operator' }, signal: new AbortController().signal },
    { ...PERIOD, effect, fileName: 'a.csv', options: {}, ...given },
    Readable.from([Buffer.from(text)]),
  )
}

test.each(EXPORTS)('%s: the payment and the refund match without options', async (name, { ids, text }) => {
  const reading = { report: expect.stringContaining(name.replace(/,.*/, '')) }
  const clean = { rows: 1, matched: 1, total: 0, isInconclusive: false, reading }
  expect(await compared([ids[0]], text)).toMatchObject(clean)
  const refunds = await compared([ids[1]], text, { sign: 'negative' })
  expect(refunds).toMatchObject({ ...clean, command: expect.stringContaining('--sign negative') })
})

test('each layout has a source, steps to export it and a file here, whose amounts and times are read', async () => {
  const atMs = Date.UTC(2026, 6, 20, 23, 30)
  const names = new Set<string | undefined>()
  for (const { text } of Object.values(exportsAt(atMs))) {
    const { rows, reading } = await read(text)
    expect(rows).toMatchObject([{ amount: '20.00', currency: 'EUR', atMs }])
    expect((await read(text, { sign: 'negative' })).rows).toMatchObject([{ amount: '-5.00', currency: 'EUR', atMs }])
    names.add(reading.report)
  }
  expect(LAYOUTS.filter(({ name, source, howToExport }) => !(names.has(name) && source && howToExport))).toEqual([])
})

test('the stored ids choose their column, also for a row above them that has no call', async () => {
  const file = lines('id,amount,gateway', '1,20.00,g_new', '2,20.00,g_1')
  const tried = { matched: 1, differences: [{ row: { id: 'g_new' } }], reading: { columns: { id: 'gateway' } } }
  expect(await compared(['g_1'], file)).toMatchObject(tried)
  expect(await compared(['g_1'], file.replace('id', 'no'))).toMatchObject(tried)
  expect(await compared(['g_1'], file, { options: { column: { id: 'id' } } })).toMatchObject({ matched: 0 })
  expect(await compared(['2'], lines('id,quantity', '7,2'))).toMatchObject({ matched: 0 })
})

test("the stored references choose their column, so Stripe's default export needs no ids", async () => {
  const row = (id: string, order: string) => `${id},20.00,0,eur,Paid,,${order}`
  const paid = [`${PAYMENTS},seat_order (metadata)`, row('ch_1', 'order-pi_1'), row('ch_2', 'order-pi_2')]
  const reading = { columns: { reference: 'seat_order (metadata)' } }
  const ids = ['pi_1', 'pi_2']
  expect(await compared(ids, lines(...paid))).toMatchObject({ matched: 2, total: 0, isInconclusive: false, reading })
  const double = await compared(ids, lines(...paid, row('ch_3', 'order-pi_2')))
  expect(double.differences).toMatchObject([{ kind: 'twice', row: { id: 'ch_3' } }])
  // Its call would be reported as missing.
  await expect(compared(ids, lines(...paid.slice(0, 2), row('ch_2', '')))).rejects.toThrow('Export it again')
})

test('references are found without a column of ids, and a usual or named column stays', async () => {
  expect(await compared(['a'], lines('no,amount,memo', '1,20.00,order-a'))).toMatchObject({ matched: 1 })
  const file = lines('id,amount,renews,reference', 'a,20.00,,order-a', 'b,20.00,order-a,x', 'c,20.00,order-b,y')
  expect((await compared(['a', 'b'], file)).reading.columns.reference).toBe('reference')
  const unnamed = await compared(['a', 'b'], file, { options: { column: { reference: '' } } })
  expect(unnamed.reading.columns.reference).toBeUndefined()
})

test.for([
  ['a refund without a minus', ['pay_1,payment,20.00,order-pay_1', 'rfnd_1,refund,20.00,order-pay_1']],
  ['a fee above its payment', ['tok_1,Token Provisioning,0.08,order-pay_1', 'pay_1,payment,20.00,order-pay_1']],
  ["a fee with the payment's id", ['pay_1,payment,20.00,order-pay_1', 'pay_1,Scheme Fee,0.08,']],
  ['a refund whose payment is in another file', ['rfnd_1,Refund,20.00,order-pay_1']],
  ['a row without money', ['tok_1,Token Provisioning,0,order-pay_1']],
] as const)('in an unknown layout, %s is no double charge: the error names the column', async ([, rows]) => {
  const file = lines('id,Type,amount,reference', ...rows)
  await expect(compared(['pay_1'], file)).rejects.toThrow(/column "Type".*Only rows in which/)
  const { differences } = await compared(['pay_1'], file, { options: { where: [['type', 'payment']] } })
  expect(differences.filter(({ kind }) => kind === 'twice')).toEqual([])
})

test('types hide no double charge, and refuse neither negative refunds nor different payments', async () => {
  const rows = ['a,card,20.00,order-a', 'b,sepa,20.00,order-b', 'r,refund,-20.00,order-a', 'c,card,20.00,order-a']
  const { differences } = await compared(['a', 'b'], lines('id,type,amount,reference', ...rows))
  expect(differences).toMatchObject([{ kind: 'twice', row: { id: 'c' } }])
})

test('a shop that has stored two kinds of id matches both', async () => {
  const file = lines(`${PAYMENTS},PaymentIntent ID`, 'ch_1,20.00,0,eur,Paid,,pi_1', 'ch_2,20.00,0,eur,Paid,,pi_2')
  expect(await compared(['ch_1', 'pi_2'], file)).toMatchObject({ matched: 2, total: 0 })
})

test('a value of unknown meaning is named, and its row proves nothing until a person names it', async () => {
  const file = lines('id,reference,amount,status', 'a,order-a,20.00,paid', 'b,order-b,20.00,R7', 'c,order-lost,20.00,✗')
  const report = await compared(['a', 'b', 'lost'], file)
  expect(report).toMatchObject({ matched: 1, total: 0, isInconclusive: true, apart: { unmatchableCalls: 2 } })
  expect(report.notes.join()).toContain('status "R7": 1, status "✗": 1')
  expect(await compared(['a'], file)).toMatchObject({ total: 0, isInconclusive: true })
  const where = ['paid', 'R7'].map((value) => ['status', value] as const)
  expect(await compared(['a', 'b'], file, { options: { where } })).toMatchObject({ matched: 2, isInconclusive: false })
})

test('a refund that an export of payments cannot list is not missing', async () => {
  const report = await compared(['ch_1', 'ch_old'], lines(PAYMENTS, 'ch_1,20.00,5.00,eur,Paid,'), { sign: 'negative' })
  expect(report).toMatchObject({ matched: 1, total: 0, isInconclusive: true })
})

test('a refund that has failed after it was sent does not pass', async () => {
  const file = lines('reporting_category,source_id,gross', 'refund,re_1,-5.00', 'refund_failure,re_1,5.00')
  const { isInconclusive, notes } = await compared(['re_1'], file, { sign: 'negative' })
  expect([isInconclusive, notes.join()]).toEqual([true, expect.stringContaining('they failed: "re_1"')])
})

test('an amount that the file has only after a conversion is neither a difference nor checked', async () => {
  const report = await compared(['ch_1'], lines('reporting_category,source_id,gross,currency', 'charge,ch_1,18.70,chf'))
  expect(report).toMatchObject({ total: 0, isInconclusive: true })
  expect(report.notes.join()).toContain('Export it again')
})

test.each([
  ['"source_id"', 'ch_1', 'balance_transaction_id,gross,reporting_category\ntxn_1,20.00,charge'],
  ['"pi_"', 'pi_1', `${PAYMENTS}\nch_1,20.00,0.00,eur,Paid,`],
  ['"Transaction ID"', '1A', 'Date,Time Zone,Type,Status,Amount,Receipt ID'],
  ['"Total Collected"', 'pay1', 'Date,Item,Gross Sales,Payment ID'],
  ['"Type"', 'P1', 'Psp Reference,Gross Credit (GC)'],
])('an export that lacks %s gets the steps to export it again', async (lacked, id, text) => {
  await expect(compared([id], text)).rejects.toThrow(`${lacked}. Export it again. In `)
})

test('a repeated row and a second payment of an order stay differences among the steps of a payment', async () => {
  const header = 'Psp Reference,Merchant Reference,Record Type,Main Amount'
  const rows = ['P1,order-P1,Settled', 'P1,order-P1,Authorised', 'P1,order-P1,Authorised', 'P2,order-P1,Settled']
  const report = await compared(['P1'], lines(header, ...rows.map((row) => `${row},20.00`)))
  expect(report.differences.map(({ kind, row }) => `${kind} ${row?.line}`)).toEqual(['twice 4', 'twice 5'])
})

test("PayPal's settlement has hundredths of a yen, and a pending and a completed row are one payment", async () => {
  const header = 'CH,Transaction ID,b,c,d,e,f,g,h,i,j,Transactional Status'
  const { rows } = await read(lines(header, ...['P', 'S'].map((status) => `SB,1A,,,,T0006,,,CR,15000,JPY,${status}`)))
  expect(rows).toMatchObject([{ amount: '150' }])
})

test('a skipped row, or the call of a row, shows the order of day and month', async () => {
  const { rows } = await read(lines('id,date,status', 'a,03/04/2026,paid', 'b,13/04/2026,failed'))
  expect(rows).toMatchObject([{ atMs: Date.UTC(2026, 3, 3) }])
  const [year = '', month, day] = new Date().toJSON().split(/[-T]/)
  expect(await compared(['a'], lines('id,date', `a,${day}/${month}/${year.slice(2)}`))).toMatchObject({ matched: 1 })
})

const AB = ['a', 'b']
const both = (header: string, cells: string) => lines(header, ...AB.map((id) => `${id},${cells}`))

test.for([
  ['a converted amount with the usual name', 'id,gross,local', '3.1250,20.00'],
  ['a converted amount and its currency', 'id,amount,currency,paid,paid in', '21.70,USD,20.00,EUR'],
  ['a converted amount whose name has its currency', 'id,Amount (USD),paid', '21.70,20.00'],
  ['cents', 'id,amount,currency', '2000,EUR'],
  ['cents under other names', 'id,value,unit', '2000,EUR'],
  ['a backtick before each cell', 'id,amount,currency,status', '`20.00,`EUR,`'],
  ['an exponent', 'id,amount', '2.000E+01'],
  ['an exponent after a comma', 'id,amount', '"2,0e1"'],
] as const)('a file with %s has no difference', async ([, header, cells]) => {
  expect(await compared(AB, both(header, cells))).toMatchObject({ matched: 2, total: 0, isInconclusive: false })
})

test('the column that the calls confirm shows which rows go the other way, and which amount is wrong', async () => {
  const file = lines('ID,Amount (total)', '`a,+ €20.00', '`b,+ €20.00', '`c,+ €21.00', '`x,- €7.00')
  expect(await compared(['a', 'b', 'c'], file)).toMatchObject({
    differences: [{ kind: 'amount', row: { id: 'c' }, sentence: expect.stringContaining('Correct or accept') }],
    apart: { otherSignRows: 1 },
    reading: { notes: expect.arrayContaining([expect.stringContaining('"Amount (total)" is read')]) },
  })
})

test('a column that repeats the request hides no wrong amount', async () => {
  const file = lines('id,amount,requested', 'a,20.00,20.00', 'b,19.00,20.00')
  const report = await compared(AB, file)
  expect([report.counts.amount, report.misread]).toEqual([1, undefined])
})

test.for<[string, string, string, Partial<Comparing>?]>([
  ['a hundred times as much, with decimals', 'id,amount,currency', '2000.00,EUR'],
  ['cents that equal the whole units', 'id,amount_cents,currency', '20,EUR'],
  ['a named column', 'id,gross,local', '3.12,20.00', { options: { column: { amount: 'gross' } } }],
  ['a known layout', 'source_id,reporting_category,gross,net', 'charge,21.00,20.00'],
])('with %s, the amounts differ and the file counts as misread', async ([, header, cells, given]) => {
  const misread = expect.stringContaining('most amounts differ')
  expect(await compared(AB, both(header, cells), given)).toMatchObject({ counts: { amount: 2 }, misread })
})

test.for([
  ['nothing matches', ['x,20.00', 'y,20.00'], 4],
  ['most amounts differ', ['x,3.12', 'a,3.12', 'a,3.12', 'b,3.12'], 4],
] as const)('if %s, all rows are listed and no refund is advised', async ([, rows, total]) => {
  const report = await compared(AB, lines('id,amount', ...rows))
  expect(report).toMatchObject({ total, csvRows: total, isInconclusive: true })
  expect(report.misread).toContain('probably misread')
  expect(JSON.stringify(report)).not.toMatch(/refund|Correct or accept/)
})

test('a stranger above the first match keeps its advice', async () => {
  const { differences } = await compared(['a'], lines('id,amount', 'x,20.00', 'a,20.00'))
  expect(differences).toMatchObject([{ sentence: expect.stringContaining('refund or book it') }])
})

test('the page counts the call of the last row, which was made just after the proposed period', async () => {
  const report = await compared(['a'], lines('id,amount', 'a,20.00'), { toMs: Date.now() - 1_000 })
  expect(report).toMatchObject({ calls: 1, matched: 1 })
})
