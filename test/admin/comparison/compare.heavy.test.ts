/** `once.admin.compare` on each store, and the commands that its differences name. */
import pg from 'pg'
import { describe, expect, onTestFinished, test } from 'vitest'
import { mongodb } from '../../../src/adapters/stores/mongodb/index.ts'
import { guardedPool, postgres } from '../../../src/adapters/stores/postgres/index.ts'
import type { Store } from '../../../src/contracts/store/store.ts'
import {
  type CompareOptions,
  type CompareReport,
  createOnce,
  type Difference,
  type EffectOptions,
  found,
  notApplied,
  type StatementRow,
  stillUnknown,
} from '../../../src/index.ts'
import { run } from '../../../tools/cli/run.ts'
import { memory } from '../../../tools/memory/store/index.ts'
import { migratedDatabase } from '../../support/database.ts'
import { advance as advanceMongo, reusedDatabase, sharedMongo } from '../../support/mongodb.ts'
import { CARD, leaks } from '../../support/scenes/card.ts'
import { ACT, KEYS } from '../../support/scenes/encrypted-shop.ts'
import { advance } from '../../support/tables.ts'

const HOUR_MS = 3_600_000
const DAY_MS = 24 * HOUR_MS
const LOST = { call: () => Promise.reject(new Error('lost')), delivery: 'at-most-once' } as const
const REFUSED = { call: () => Promise.reject(new Error('no')), classify: () => 'refused' as const }

async function onPostgres(wrap = (pool: pg.Pool) => pool) {
  const database = await migratedDatabase()
  const pool = new pg.Pool({ connectionString: database.url })
  onTestFinished(() => pool.end().then(() => database.drop()))
  const store = postgres(wrap(pool)) as Store<unknown>
  return { store, pool, url: database.url, pass: (ms: number) => advance(pool, ms) }
}

async function onMongo() {
  const { db, url } = await reusedDatabase(sharedMongo)
  return { store: mongodb(db) as unknown as Store<unknown>, url, pass: (ms: number) => advanceMongo(db, ms) }
}

function shopOn(store: Store<unknown>, encryption?: typeof KEYS) {
  const once = createOnce({ store, encryption, quiet: true })
  /** The order `name` is charged with the key `key-NAME`, and gets the id `ch_NAME`. Returns the operation's id. */
  const charge = async (name: string, change: Partial<EffectOptions<null, unknown>> = {}) => {
    const facts = { amount: 1250, currency: 'eur', reference: name, direction: 'in' } as const
    const usual = { request: null, delivery: 'keyed', key: `key-${name}`, patienceMs: 0, facts } as const
    const named = { scope: name, key: 'k' }
    const effect = { ...usual, call: () => ({ id: `ch_${name}` }), ...change }
    await once.run({ ...named, payload: null }, (op) => op.effect('charge', effect)).catch(() => {})
    return (await once.admin.show(named))?.id ?? ''
  }
  const compare = (rows: Iterable<StatementRow>, options: Partial<CompareOptions> = {}) =>
    once.admin.compare(rows, { effect: 'charge', fromMs: Date.now() - DAY_MS, toMs: Date.now() + HOUR_MS, ...options })
  return { once, charge, compare }
}

const kinds = ({ differences }: CompareReport) => differences.map(({ kind, call }) => [kind, call?.id])

/** Runs the command of a difference as a person would. */
async function mend({ command, row }: Difference, url: string): Promise<string> {
  const words = command
    .replace('JSON', JSON.stringify({ id: row?.id }))
    .split(' ')
    .slice(3)
  const lines: string[] = []
  const print = (text: string) => lines.push(text)
  const io = { out: print, err: print, env: {}, cwd: process.cwd(), signal: new AbortController().signal }
  await run([...words, '--database', url], '0.0.0', io)
  return lines[0] ?? ''
}

describe.each([
  ['PostgreSQL', onPostgres],
  ...(sharedMongo === undefined ? [] : [['MongoDB', onMongo] as const]),
] as const)('on %s', (_name, open) => {
  test('an order whose charge was stored for another order is not called uncharged', async () => {
    const { store, pass } = await open()
    const { once, charge, compare } = shopOn(store)
    const [wrong, charged] = [await charge('wrong', LOST), await charge('charged', LOST)]
    await charge('fine')
    await once.admin.resolve({ id: wrong, effect: 'charge' }, found({ id: 'ch_charged' }), ACT)
    await pass(HOUR_MS)
    const report = await compare(['fine', 'charged'].map((reference) => ({ id: `ch_${reference}`, reference })))
    expect(report.differences).toMatchObject([
      { kind: 'in-doubt', call: { id: charged }, command: expect.stringContaining('--found') },
      { kind: 'missing', call: { id: wrong } },
    ])
  })

  test('R51: each kind of difference names its operation, and is gone after its command', async () => {
    const { store, url, pass } = await open()
    const { once, charge, compare } = shopOn(store)
    await charge('fine')
    const [missing, twice, amount, currency] = await Promise.all(
      ['missing', 'twice', 'amount', 'usd'].map((one) => charge(one)),
    )
    await charge('order')
    const again = await charge('again', { facts: { reference: 'order' } })
    const refused = await charge('refused', REFUSED)
    await charge('declined', REFUSED)
    const rejected = await charge('rejected', LOST)
    const denied = await charge('denied', LOST)
    const applied = await charge('applied', { ...LOST, delivery: 'reconciled', reconcile: stillUnknown })
    const unapplied = await charge('unapplied', LOST)
    await once.admin.resolve({ id: rejected, wholeOperation: true }, notApplied(), ACT)
    await once.admin.resolve({ id: denied, effect: 'charge' }, notApplied(), { ...ACT, againstEvidence: true })
    await pass(HOUR_MS)
    const rows: StatementRow[] = [
      { id: 'ch_fine', amount: '12.5', currency: 'eur' },
      { id: 'ch_twice', providerKey: 'key-twice' },
      { id: 'ch_extra', providerKey: 'key-twice' },
      { id: 'ch_amount', amount: '12.501' },
      { id: 'ch_usd', amount: '12.50', currency: 'USD' },
      { id: 'ch_order' },
      { id: 'ch_again' },
      ...['refused', 'rejected', 'denied', 'applied'].map((reference) => ({ id: `x_${reference}`, reference })),
      { id: 'ch_stranger', providerKey: 'key-stranger' },
    ]
    const report = await compare(rows)
    expect(kinds(report)).toEqual([
      ['twice', twice],
      ['amount', amount],
      ['amount', currency],
      ['twice', again],
      ['failed-but-charged', refused],
      ['failed-but-charged', rejected],
      ['failed-but-charged', denied],
      ['in-doubt', applied],
      ['unknown', undefined],
      ['missing', missing],
      ['in-doubt', unapplied],
    ])
    expect(report).toMatchObject({ calls: 13, rows: 12, matched: 3, total: 11 })
    expect(report.notes).toEqual([
      expect.stringContaining('their rows have none: 2'),
      expect.stringContaining('incomplete'),
    ])
    for (const difference of report.differences.filter(({ call }) => call !== null)) {
      expect(await mend(difference, url), difference.command).toMatch(/^(accounted|resolved)$/)
    }
    expect(await compare(rows)).toMatchObject({ total: 1, counts: { unknown: 1 }, apart: { accounted: 7 } })
    expect(kinds(await compare([...rows, { providerKey: 'key-twice' }]))).toContainEqual(['twice', twice])
    expect((await once.admin.show({ id: twice ?? '' }))?.audit).toMatchObject([{ act: 'effect.accountRows' }])
    expect(await once.admin.accountForRows({ id: refused, effect: 'other', rows: 1 }, ACT)).toBe('notFound')
  })

  test('a former key names its call, and an additional call that was accounted for is not reported again', async () => {
    const { once, charge, compare } = shopOn((await open()).store)
    const keys: string[] = []
    const id = await charge('a', {
      key: undefined,
      patienceMs: 10_000,
      classify: () => 'storedFailure',
      settleAfterMs: 0,
      reconcile: notApplied,
      call: (_request, { idempotencyKey }) => (keys.push(idempotencyKey) > 1 ? { id: 1 } : LOST.call()),
    })
    expect(new Set(keys).size).toBe(2)
    const rows = keys.map((providerKey) => ({ providerKey }))
    expect(kinds(await compare(rows))).toEqual([['twice', id]])
    const former = { providerKey: keys[0] ?? '' }
    await once.admin.resolve(former, found({ id: 0 }), ACT)
    await once.admin.accountFor(former, ACT)
    expect(await compare(rows)).toMatchObject({ total: 0, apart: { accounted: 1 } })
  })

  test('rows and calls near the edges, and rows whose records have expired, are counted apart', async () => {
    const { store, pass } = await open()
    const { once, charge, compare } = shopOn(store)
    await charge('purged')
    await pass(40 * DAY_MS)
    await once.admin.purge()
    await charge('before')
    await pass(4 * 60_000)
    await charge('early')
    const nowMs = Date.now()
    const rows = [{ id: 'ch_before' }, { id: 'late', atMs: nowMs + HOUR_MS + 60_000 }]
    expect(await compare(rows, { fromMs: nowMs - 120_000 })).toMatchObject({
      calls: 1,
      matched: 1,
      total: 0,
      apart: { edgeRows: 1, edgeCalls: 1 },
    })
    const old = [{ id: 'ch_purged', atMs: nowMs - 40 * DAY_MS }]
    expect(await compare(old, { fromMs: nowMs - 41 * DAY_MS, toMs: nowMs - 39 * DAY_MS })).toMatchObject({
      total: 0,
      apart: { expiredRows: 1 },
      isInconclusive: true,
    })
  })

  test('a second charge three weeks later is in both statements, until a person accounts for one', async () => {
    const { store, pass } = await open()
    const { once, charge, compare } = shopOn(store, KEYS)
    const first = await charge('order')
    await pass(21 * DAY_MS)
    const second = await charge('again', { facts: { reference: 'order' } })
    const earlier = { fromMs: Date.now() - 22 * DAY_MS, toMs: Date.now() - 20 * DAY_MS }
    const both = async () =>
      [await compare([{ id: 'ch_order' }], earlier), await compare([{ id: 'ch_again' }])].flatMap(kinds)
    expect(await both()).toEqual([
      ['twice', first],
      ['twice', second],
    ])
    await once.admin.accountForRows({ id: second, effect: 'charge', rows: 1 }, ACT)
    expect(await both()).toEqual([])
  })

  test('a month with expired records is inconclusive, and two of its rows for one order are a difference', async () => {
    const { charge, compare } = shopOn((await open()).store)
    await charge('kept')
    const fromMs = Date.now() - 36 * DAY_MS
    const rows = ['a', 'b', 'a'].map((reference, n) => ({ id: `ch_${n}`, reference, atMs: fromMs }))
    expect(await compare([...rows, { id: 'ch_kept' }], { fromMs })).toMatchObject({
      differences: [{ kind: 'twice', row: { id: 'ch_2' }, sentence: expect.stringContaining('line 1') }],
      isInconclusive: true,
      notes: expect.arrayContaining([expect.stringContaining('30 days')]),
    })
  })

  test('a call that began in the period and was repeated days later has its row in the period', async () => {
    const { store, pass } = await open()
    const { charge, compare } = shopOn(store)
    await charge('slow', { call: LOST.call, keyLifetimeMs: null })
    await pass(3 * DAY_MS)
    await charge('slow', { keyLifetimeMs: null })
    const period = { fromMs: Date.now() - 4 * DAY_MS, toMs: Date.now() - 2 * DAY_MS }
    expect(await compare([{ id: 'ch_slow', amount: '12.50' }], period)).toMatchObject({ calls: 1, matched: 1 })
  })

  test('encrypted results and facts are compared with their key, and erased calls only by the provider key', async () => {
    const { store } = await open()
    const { once, charge, compare } = shopOn(store, KEYS)
    const id = await charge('a')
    const rows = [{ id: 'ch_a', amount: '1' }]
    expect(kinds(await compare(rows))).toEqual([['amount', id]])
    await expect(shopOn(store).compare(rows)).rejects.toMatchObject({ code: 'SECRET_MISSING' })
    await once.admin.erase({ scope: 'a' }, ACT)
    expect(await compare([{ reference: 'a' }])).toMatchObject({
      counts: { missing: 0 },
      apart: { unmatchableCalls: 1 },
    })
    expect(await compare([{ providerKey: 'key-a', amount: '1' }])).toMatchObject({ matched: 1 })
  })

  test('each name of an effect is listed once, and a step that calls nothing is not', async () => {
    const { once, charge } = shopOn((await open()).store)
    await Promise.all([charge('a'), charge('b')])
    await once.run({ scope: 'c', key: 'k', payload: null }, async (op) => {
      await op.memo('count', () => 1)
      await op.effect('book', { request: null, delivery: 'keyed', call: () => null })
    })
    expect(await once.admin.effectNames()).toEqual(['book', 'charge'])
  })

  test('no call is lost or repeated between pages', async () => {
    const { charge, compare } = shopOn((await open()).store)
    const ids = await Promise.all(Array.from({ length: 60 }, (_, n) => charge(`n${n}`)))
    expect(await compare(ids.map((_id, n) => ({ reference: `n${n}` })))).toMatchObject({ matched: 60 })
    const { calls, differences } = await compare([])
    expect([calls, new Set(differences.map(({ call }) => call?.id))]).toEqual([60, new Set(ids)])
  })
})

test('facts are encrypted, also those of an at-least-once call through a guarded pool', async () => {
  const { store, pool } = await onPostgres((plain) => guardedPool(plain))
  const { charge, compare } = shopOn(store, KEYS)
  await charge('a', { delivery: 'at-least-once', key: undefined, facts: { reference: CARD } })
  expect(await leaks(pool)).toEqual([])
  expect(await compare([{ reference: CARD }])).toMatchObject({ matched: 1, total: 0 })
})

test('amounts follow the decimals of their currency, and refunds are compared apart from charges', async () => {
  const { charge, compare } = shopOn((await onPostgres()).store)
  await charge('yen', {
    facts: { amount: 5_000_000_000n, currency: 'JPY', direction: 'in' },
    call: () => ({ charge: { id: 7 } }),
  })
  await charge('dinar', { facts: { amount: '-50', currency: 'KWD', direction: 'refund' }, call: () => 'ch_dinar' })
  const rows = [
    { id: '7', amount: '-5000000000.00' },
    { id: 'ch_dinar', amount: '-0.05' },
    { id: '7', amount: '12.50' },
  ]
  const resultField = 'charge.id'
  expect(await compare(rows, { resultField, sign: 'negative' })).toMatchObject({ matched: 2, total: 0 })
  expect(await compare(rows, { resultField })).toMatchObject({
    apart: { otherSignRows: 2 },
    differences: [
      { kind: 'amount', call: { amount: '5000000000' } },
      { kind: 'missing', call: { amount: '-0.050', currency: 'KWD' } },
    ],
  })
})

test('a call in doubt is not called unapplied while a row without a call could be its own', async () => {
  const { charge, compare } = shopOn((await onPostgres()).store)
  await charge('fine')
  await charge('lost', LOST)
  for (const rows of [[], [{ id: 'ch_fine' }, { id: 'ch_lost', providerKey: 'something else' }]]) {
    expect(await compare(rows)).toMatchObject({ counts: { 'in-doubt': 0 }, apart: { unmatchableCalls: 1 } })
  }
})

test('a row without a call is a difference in the first and last minute of the period too', async () => {
  const { charge, compare } = shopOn((await onPostgres()).store)
  await charge('a')
  const [fromMs, toMs] = [Date.now() - HOUR_MS, Date.now() + HOUR_MS]
  const rows = [fromMs - 1, fromMs, toMs - 1, toMs].map((atMs) => ({ id: `x${atMs}`, atMs }))
  const report = await compare([{ id: 'ch_a' }, ...rows], { fromMs, toMs })
  expect(report.differences.map(({ row }) => row?.atMs)).toEqual([fromMs, toMs - 1])
})

test('a statement with another kind of id gets a note, and an empty one does not confirm a misspelt effect', async () => {
  const { charge, compare } = shopOn((await onPostgres()).store)
  await charge('a')
  expect((await compare([{ id: 'pi_a' }])).notes.join()).toContain('the same kind of id')
  expect(await compare([], { effect: 'typo' })).toMatchObject({ isInconclusive: true })
})

test('a second try after a refusal, and two operations with one own key, have one row', async () => {
  const { charge, compare } = shopOn((await onPostgres()).store)
  await charge('order', REFUSED)
  await charge('retry', { facts: { reference: 'order' } })
  for (const name of ['a', 'b']) await charge(name, { key: 'invoice:1', call: () => ({ id: 'ch_1' }) })
  expect(await compare([{ reference: 'order' }, { id: 'ch_1' }])).toMatchObject({ matched: 2, total: 0 })
})

test('the callback gets every difference, the report keeps 1,000, and the signal stops endless rows', async () => {
  const { charge, compare } = shopOn((await onPostgres()).store)
  await charge('a')
  function* strangers(count: number) {
    for (let n = 0; n < count; n++) yield { id: `x${n}` }
  }
  let told = 0
  const report = await compare(strangers(1_500), { onDifference: () => told++ })
  expect([told, report.total, report.differences.length]).toEqual([1_501, 1_501, 1_000])
  const stop = new AbortController()
  const onProgress = ({ rows }: { rows: number }) => rows > 0 && stop.abort(new Error('stopped'))
  await expect(compare(strangers(Infinity), { onProgress, signal: stop.signal })).rejects.toThrow('stopped')
})

test('wrong facts, rows, options and stores are refused by name', async () => {
  const { once, compare } = shopOn((await onPostgres()).store)
  const effect = { ...LOST, request: null, facts: { amount: 12.5, currency: 'EUR', direction: 'in' } } as const
  await expect(once.run({ scope: 's', key: 'k', payload: null }, (op) => op.effect('charge', effect))).rejects.toThrow(
    'facts.amount takes whole minor units',
  )
  await expect(compare([{ id: 'a', amount: '1,5', line: 7 }])).rejects.toThrow('line 7 takes text')
  await expect(compare([{ amount: '1' }])).rejects.toThrow('needs id, providerKey or reference')
  await expect(compare([], { effect: [] })).rejects.toThrow('needs effect')
  await expect(shopOn(memory() as Store<unknown>).compare([])).rejects.toThrow('"memory" cannot list the calls')
  expect(await compare([{ id: 'a' }], { effect: 'typo' })).toMatchObject({ isInconclusive: true })
})
