/** The conclusions that a lacking or further row allows. Times are hours after the start of a period of one day. */
import { expect, test } from 'vitest'
import { type Call, CallTable } from '../../../src/admin/comparison/call-table.ts'
import { Matching } from '../../../src/admin/comparison/matching.ts'
import { VerdictCounts } from '../../../src/admin/comparison/verdict-counts.ts'
import type { StatementRow } from '../../../src/index.ts'

const at = (hour: number) => Date.UTC(2026, 2, 10) + hour * 3_600_000

function paid(hour: number, more: Partial<Call> = {}): Call {
  return {
    operation: crypto.randomUUID(),
    effect: 'charge',
    state: 'done',
    zone: hour < 0 || hour >= 24 ? 'outside' : 'inside',
    providerKey: `key-${hour}`,
    formerKeys: [],
    id: `ch_${hour}`,
    reference: `order-${hour}`,
    amount: 100,
    currency: 'EUR',
    firstAtMs: at(hour),
    atMs: at(hour),
    settleAfterMs: 0,
    accountedRows: null,
    ...more,
  }
}

const lost = (hour: number, more: Partial<Call> = {}) => paid(hour, { state: 'inDoubt', id: undefined, ...more })
const row = (hour: number, more: StatementRow = {}) => ({
  id: `ch_${hour}`,
  reference: `order-${hour}`,
  amount: '1.00',
  currency: 'EUR',
  atMs: at(hour),
  ...more,
})
const around = (more: StatementRow = {}) => [row(6, more), row(18, more)]

/** The store also has the calls of the hours 6 and 18. */
function compare(calls: readonly Call[], rows: readonly StatementRow[] = around()) {
  const [table, tally] = [new CallTable(), new VerdictCounts()]
  for (const call of [paid(6), paid(18), ...calls].sort((one, other) => one.atMs - other.atMs)) table.add(call)
  const matching = new Matching(table, {
    fromMs: at(0),
    toMs: at(24),
    edgeMs: 600_000,
    sign: 'positive',
    keptSinceMs: 0,
  })
  for (const one of rows) tally.add(matching.ofRow(one, ++tally.rows))
  for (const verdict of matching.ofPostponed()) tally.add(verdict)
  for (let call = 0; call < table.size; call++) tally.add(matching.ofCall(call))
  return tally.report(true, matching.remarks(), matching.unchecked())
}

test.for([{}, { atMs: undefined }, { atMs: at(0), isDay: true }])('calls between rows are decided (%o)', (time) => {
  expect(compare([paid(11), paid(11.5), lost(12)], [...around(time), row(11.5, time)])).toMatchObject({
    differences: [
      { kind: 'missing', call: { reference: 'order-11', providerId: 'ch_11', amount: '1.00', atMs: at(11) } },
      { proof: 'notApplied', call: { providerKey: 'key-12' } },
    ],
    isInconclusive: false,
  })
})

test.for<[string, Call[], StatementRow[]?]>([
  ['before the first row', [lost(5)]],
  ['after the last row', [lost(19)]],
  ['within the edge of the last row', [lost(17.9)]],
  ['that began before the first row', [lost(12, { firstAtMs: at(5) })]],
  ['that could take effect after the last row', [lost(17, { settleAfterMs: 7_200_000 })]],
  ['after the calls of a file without dates', [lost(19)], around({ atMs: undefined })],
  ['after the calls of a file with only days', [lost(19)], around({ atMs: at(0), isDay: true })],
  ['whose row may be settled later', [lost(16)], [row(6, { atMs: at(10) }), row(18)]],
  ['in a gap of the file', [paid(11), lost(12), paid(13)]],
  ['next to one missing call', [lost(12), paid(13)]],
  ['whose row may have a decorated reference', [lost(12)], [...around(), row(12, { reference: '#order-12' })]],
  [
    'whose order has a row from before it',
    [lost(12)],
    [...around(), row(7, { reference: 'order-12', amount: '9.00' })],
  ],
  ['in a currency that the file lacks', [lost(12, { currency: 'USD' })]],
  ['of an effect that the file lacks', [lost(12, { effect: 'refund' })]],
  ['whose order was paid on the next day', [lost(12), paid(30, { reference: 'order-12' })]],
  ['whose order has another call in doubt', [lost(12), lost(-5, { reference: 'order-12' })]],
])('a call in doubt %s gets no advice, and is named', ([, calls, rows]) => {
  const { reference } = calls.find(({ state }) => state === 'inDoubt') ?? {}
  expect(compare(calls, rows)).toMatchObject({
    counts: { 'in-doubt': 0 },
    undecided: [{ call: { reference } }],
    isInconclusive: true,
  })
})

test('an unmatched row of another amount leaves the advice as it is', () => {
  expect(compare([lost(12)], [...around(), row(13, { amount: '9.00' })]).counts).toMatchObject({ 'in-doubt': 1 })
})

test('rows without the amounts that their calls have are inconclusive', () => {
  expect(compare([], around({ amount: undefined }))).toMatchObject({ matched: 2, isInconclusive: true })
})

test('no call beyond the rows is missing if the period is too wide, not even a near one', () => {
  expect(compare([paid(2), paid(5.95), paid(22)])).toMatchObject({ total: 0, apart: { unmatchableCalls: 3 } })
  expect(compare([paid(5.95)])).toMatchObject({ counts: { missing: 1 } })
})

test('a row that is settled late matches its earlier call, and a note gives the delay', () => {
  expect(compare([paid(-36)], [...around(), row(-36, { atMs: at(12) })])).toMatchObject({
    matched: 3,
    total: 0,
    notes: [expect.stringContaining('2880 min')],
  })
})

test.for<[string, Partial<Call>, string[]]>([
  ['a second payment', {}, ['twice']],
  ['a refusal', { state: 'failed', id: undefined }, []],
  ['the same payment', { id: 'ch_6' }, []],
  ['an accepted payment', { accountedRows: 1 }, []],
])('an order has %s on the day before', ([, more, kinds]) => {
  expect(compare([paid(-5, { reference: 'order-6', ...more })]).differences.map(({ kind }) => kind)).toEqual(kinds)
})

test.for([
  ['1.00', '1.00', false],
  ['1.00', '0.02', true],
  ['0.02', '1.00', true],
] as const)('rows of %s and %s for one call need a check before a refund', ([first, second, isUneven]) => {
  const rows = [first, second].map((amount, index) => row(12, { id: `other_${index}`, amount }))
  const twice = compare([paid(12)], [...around(), ...rows]).differences.find(({ kind }) => kind === 'twice')
  expect(twice?.sentence).toMatch(/First check .* fee or refund, and that neither is refunded\. Only then refund/)
  expect(twice?.sentence.includes('The amounts differ')).toBe(isUneven)
})

test.for(['1.00', '0.35'])('a further row of %s is the only difference, in any order of the rows', (amount) => {
  const rows = [...around(), row(12), row(12, { id: 'extra', amount })]
  for (const given of [rows, rows.toReversed()]) {
    expect(compare([paid(12)], given).differences).toMatchObject([
      {
        kind: 'twice',
        row: { id: 'extra' },
        command: expect.stringContaining(`--row-id extra --row-amount ${amount}`),
      },
    ])
  }
})

test('of two calls for one order, the later is the difference, in any order of the rows', () => {
  const rows = [...around(), row(12, { reference: 'order-6' })]
  for (const given of [rows, rows.toReversed()]) {
    expect(compare([paid(12, { reference: 'order-6' })], given).differences).toMatchObject([{ row: { id: 'ch_12' } }])
  }
})

test("a row's text stays one word of the command", () => {
  const [{ command } = {}] = compare([], [...around(), row(6, { id: "$(x) 'y'" })]).differences
  expect(command).toContain(`--row-id '$(x) '\\''y'\\''' --row-amount`)
})

test('a row with only the reference of an earlier call is neither matched nor a proof', () => {
  const rows = [row(12, { reference: 'order--5' }), ...around()]
  expect(compare([paid(-5)], rows).differences).toMatchObject([{ kind: 'twice', row: { id: 'ch_12' } }])
  expect(compare([lost(-5)], rows).differences).toMatchObject([{ kind: 'unknown' }])
})

test('a row without a call outside of the period leaves the comparison inconclusive', () => {
  expect(compare([], [...around(), row(25)])).toMatchObject({ matched: 2, total: 0, isInconclusive: true })
})

test('each of many missing calls has its own reference', () => {
  const calls = Array.from({ length: 300 }, (_, n) => paid(7 + n / 100, { reference: `"Zoë" ${n}` }))
  expect(compare(calls).differences.map(({ call }) => call?.reference)).toEqual(calls.map((call) => call.reference))
})

test('a row that is older than its call is a difference, until a person accounts for it', () => {
  const rows = [...around(), row(12, { atMs: at(9) })]
  expect(compare([paid(12)], rows).differences).toMatchObject([{ kind: 'unknown', call: { reference: 'order-12' } }])
  expect(compare([paid(12, { accountedRows: 1 })], rows).differences).toEqual([])
})

test('rows of another zone, which are all older than their calls, are no differences', () => {
  const rows = [6, 12, 18].map((hour) => row(hour, { atMs: at(hour - 2) }))
  expect(compare([paid(12)], rows).differences).toEqual([])
})

test('if most amounts differ, an unmatched row of any amount may belong to a call in doubt', () => {
  const rows = [...around({ amount: '9.00' }), row(13, { amount: '9.00' })]
  expect(compare([lost(12)], rows).counts).toMatchObject({ 'in-doubt': 0 })
})
