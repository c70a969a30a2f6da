import { describe, expect, test } from 'vitest'
import { StatementError, type StatementOptions } from '../../../tools/statement/options.ts'
import { openStatement } from '../../../tools/statement/read.ts'
import { fc } from '../../support/seeded-fast-check.ts'
import { lines, read } from './files.ts'

const many = (count: number, text: string) => Array.from({ length: count }, () => text).join('\n')

describe("providers' reports", () => {
  test("Stripe's charges are read in the customer's currency, and its other rows are counted", async () => {
    const file = lines(
      'balance_transaction_id,created_utc,currency,gross,fee,reporting_category,source_id,customer_facing_amount,customer_facing_currency',
      'txn_1,2026-03-04 09:00:00,usd,54.50,1.88,charge,ch_1,50.00,eur',
      'txn_2,2026-03-04 10:00:00,usd,-5.45,0.00,refund,re_1,-5.00,eur',
      'txn_3,2026-03-04 11:00:00,usd,-2.00,0.00,fee,,,',
    )
    const { rows, reading } = await read(file)
    expect(rows).toEqual([{ id: 'ch_1', amount: '50.00', currency: 'EUR', atMs: Date.UTC(2026, 2, 4, 9), line: 2 }])
    expect(reading).toEqual({
      format: 'CSV',
      encoding: 'utf-8',
      report: "Stripe's itemized balance or payout report",
      columns: {
        id: 'source_id',
        amount: 'customer_facing_amount',
        currency: 'customer_facing_currency',
        date: 'created_utc',
      },
      rows: 1,
      skipped: { 'reporting_category "refund"': 1, 'reporting_category "fee"': 1 },
      notes: [],
    })
    const refunds = await read(file, { where: [['reporting_category', 'refund']] })
    expect(refunds.rows).toMatchObject([{ id: 're_1', amount: '-5.00' }])
  })

  test("PayPal's received payments are read in their zone, without holds, refunds, purchases and denials", async () => {
    const row = (type: string, status: string, id: string, impact: string) =>
      `"03/14/2026","20:00:00","PDT","${type}","${status}","USD","1,200.00","${id}","order-1","${impact}"`
    const { rows, reading } = await read(
      lines(
        '\ufeff"Date","Time","TimeZone","Type","Status","Currency","Gross","Transaction ID","Invoice Number","Balance Impact"',
        row('Express Checkout Payment', 'Completed', 'A', 'Credit'),
        row('Website Payment', 'Denied', 'B', 'Memo'),
        row('Payment Refund', 'Completed', 'C', 'Debit'),
        row('Payment Release', 'Completed', 'D', 'Credit'),
        row('General Authorization', 'Pending', 'E', 'Memo'),
        row('General Payment', 'Completed', 'F', 'Debit'),
      ),
    )
    const atMs = Date.UTC(2026, 2, 15, 3)
    expect(rows).toEqual([{ id: 'A', reference: 'order-1', amount: '1200.00', currency: 'USD', atMs, line: 2 }])
    expect(Object.values(reading.skipped)).toEqual([1, 1, 1, 1, 1])
  })

  test("Adyen's settled payments are read, without fees and payouts", async () => {
    const { rows, reading } = await read(
      lines(
        'Psp Reference,Merchant Reference,Creation Date,TimeZone,Type,Gross Currency,Gross Debit (GC),Gross Credit (GC)',
        '8815000000000001,order-1,2026-06-03 11:00:00,BST,Settled,GBP,,5.00',
        '8815000000000001,order-1,2026-06-04 11:00:00,BST,Refunded,GBP,5.00,',
        ',,2026-06-11 04:00:00,BST,Fee,,,',
        ',,2026-06-11 04:00:00,BST,MerchantPayout,,,',
      ),
    )
    const atMs = Date.UTC(2026, 5, 3, 10)
    expect(rows).toEqual([
      { id: '8815000000000001', reference: 'order-1', amount: '5.00', currency: 'GBP', atMs, line: 2 },
    ])
    expect(reading.skipped).toEqual({ 'Type "Refunded"': 1, 'Type "Fee"': 1, 'Type "MerchantPayout"': 1 })
  })
})

test.each([
  ['Transaction ID,Gross,TimeZone,Status,Type', 'a,5,PST,Completed,Virtual Terminal Transaction'],
  ['Psp Reference,Gross Credit (GC),Type', 'a,5,SettledExternallyWithInfo'],
  ['id,Created date (UTC),Status', ',2026-03-04 09:00,requires_payment_method\na,2026-03-04 09:00,requires_capture'],
])('rarer kinds of payments are read, and attempts are not: %s', async (header, rows) => {
  expect((await read(lines(header, rows))).rows).toMatchObject([{ id: 'a' }])
})

test('a row has the line on which it begins, below a title, empty lines and cells of several lines', async () => {
  const { rows } = await read('Title\r\n\r\nid,note\r\na,"one\r\n\r\ntwo"\r\n\r\nb,\r\nc,')
  expect(rows.map(({ line }) => line)).toEqual([4, 8, 9])
})

test('a date without a time begins at midnight in the zone, and an assumed zone is named', async () => {
  const file = lines('idempotency_key,amount,date', 'k,1,2026-07-01')
  const { rows } = await read(file, { zone: 'America/New_York' })
  expect(rows).toEqual([{ providerKey: 'k', amount: '1', atMs: Date.UTC(2026, 6, 1, 4), isDay: true, line: 2 }])
  expect((await read(file)).reading.notes).toEqual([expect.stringContaining('--zone')])
})

test('amounts that may be cents, and rows without an amount, get a note', async () => {
  const notes = async (...rows: string[]) => (await read(lines('id,amount,currency', ...rows))).reading.notes.join()
  expect(await notes('a,1250,EUR', 'b,,EUR')).toMatch(/--minor-units.*no amount/)
  expect(await notes('a,1250,EUR', 'b,1.50,EUR', 'c,3,EUR')).not.toMatch(/--minor-units|no amount/)
})

test('a file without ids is read by a reference that a flag names', async () => {
  const { rows } = await read(lines('Order,amount', '4711.0,5', 'Total,5'), { column: { reference: 'order' } })
  expect(rows).toEqual([{ reference: '4711', amount: '5', line: 2 }])
})

test('JSON numbers keep digits that a float would lose', async () => {
  const { rows } = await read('{"id":9007199254740993,"amount":90071992547409.93}')
  expect(rows).toMatchObject([{ id: '9007199254740993', amount: '90071992547409.93' }])
})

test('a field that only a late line of JSON has is read', async () => {
  const { rows } = await read(lines(many(5_000, '{"id":"a"}'), '{"id":"b","amount":2}', '{"id":"c","status":"failed"}'))
  expect(rows.at(-1)).toEqual({ id: 'b', amount: '2', line: 5_001 })
})

test('the last row of a long file decides how the first is read', async () => {
  const file = (last: string) => lines('id;amount;date', many(3_000, 'a;1,234;03/04/2026'), last)
  expect((await read(file('b;0,5;13/04/2026'))).rows[0]).toMatchObject({ amount: '1.234', atMs: Date.UTC(2026, 3, 3) })
  expect((await read(file('b;0.5;04/13/2026'))).rows[0]).toMatchObject({ amount: '1234', atMs: Date.UTC(2026, 2, 4) })
})

test('options settle what the file leaves open', async () => {
  const { rows } = await read(lines('id;amount;date', 'a;1,234;03/04/26'), { decimal: 'comma', dateOrder: 'mdy' })
  expect(rows).toMatchObject([{ amount: '1.234', atMs: Date.UTC(2026, 2, 4) }])
})

const REFUSED: [string, string | Buffer, RegExp, StatementOptions?][] = [
  ['only 1,234', 'id;Gross\na;5\nb;1,234', /^Line 3, column "Gross": "1,234" .* --decimal point or/],
  ['only 03/04/2026', 'id,Date\na,03/04/2026', /^Line 2, column "Date": .* --date-order/],
  ['only 14/03/26', 'id,date\na,14/03/26', /--date-order/],
  ['two decimal separators', `id;amount\n${many(3_000, 'a;1.50')}\nb;1,50`, /^Line 3002, column "amount".* --decimal/],
  ['two orders of dates', 'id,date\na,13/04/2026\nb,04/13/2026', /^Line 3, column "date".* --date-order/],
  ['an amount against the flag', 'id;amount\na;1,50', /--decimal/, { decimal: 'point' }],
  ['broken groups', 'id;amount\na;1,23,4.00', /is not an amount/],
  ['two signs', 'id,amount\na,(-5)', /is not an amount/],
  ['a word in an amount', 'id,amount\na,5 DR', /is not an amount/],
  ['an amount that a spreadsheet has rounded', 'id,amount\na,1.2E+11', /is not an amount/],
  ['two currencies in a row', 'id,amount,currency\na,€5,USD', /is not in USD/],
  ['a sign of many currencies', 'id,amount,currency\na,5,$', /--currency/],
  ['a fraction of a cent', 'id,amount,currency\na,5.50,EUR', /not in minor units/, { minorUnits: true }],
  ['cents of no currency', 'id,amount_cents\na,550', /--currency/],
  ['30 February', 'id,date\na,2026-02-30', /is not a date/],
  ['hour 25', 'id,date\na,2026-02-03 25:00', /is not a date/],
  ['an abbreviation of several zones', 'id,date,timezone\na,2026-02-03 10:00,IST', /column "timezone".* --zone/],
  ['an unknown zone', 'id\na', /--zone takes/, { zone: 'Europe/Atlantis' }],
  ['a damaged id', 'id,amount\n1.23E+15,5', /column "id".* lost digits/],
  ['a damaged id with a comma', 'id;amount\n1,23457E+15;5', /lost digits/],
  ['a payment without an id', 'id,amount,date\n,5,2026-02-03', /^Line 2, column "id": the row has no id/],
  ['a decimal comma without quotes', 'id,amount\na,12,50', /3 cells, and the header 2/],
  ['a decimal comma before an empty cell', 'id,amount,note\na,1,\nb,12,50,', /^Line 3: the row has 4 cells/],
  ['a row that is cut off', 'id,amount,currency\na,12.50,EUR\nb,12', /^Line 3: .* cut off/],
  ['an open quote', 'id,note\na,x\nb,"y\nc,z', /^Line 3: a quote is not closed/],
  ['two stray quotes', 'id,note\na,"x\nb,"y\nc,z', /^Line 2: a quote is not closed/],
  ['two ditto marks', 'id,amount,currency,note\na,1,EUR,"\nb,2,EUR,x\nc,3,EUR,"', /^Line 2: a quote is not closed/],
  ['a payment of Total Care without an id', 'id,name,date\n,Total Care,2026-02-03', /the row has no id/],
  ['a payment without an id or a date', 'id,reference,amount\n,order-1,5', /the row has no id/],
  ['unknown names', 'Bericht\nNr;Betrag\n1;5', /--column id=NAME.* "Nr", "Betrag"/],
  ['a misspelt flag', 'id,amount\na,5', /No column is called "sum"/, { column: { amount: 'sum' } }],
  ['one name twice', 'id,amount,amount\na,5,6', /Several columns are called "amount"/],
  [
    'a late field that changes a choice',
    `${many(60, '{"id":"a","gross":1}')}\n{"id":"b","amount":2}`,
    /--column amount/,
  ],
  ['a broken line of JSON', '{"id":"a"}\n{"id":', /^Line 2: each line/],
  ['a JSON array', '[\n  {"id":"a"}\n]', /JSON array/],
  ['nothing', '\n', /empty/],
  ['xlsx or zip', Buffer.from('PK\x03\x04\x14\0'), /zip archive or an Excel workbook/],
  ['a PDF', '%PDF-1.7\n', /is a PDF/],
  ['UTF-32', Buffer.from('fffe00006900000064000000', 'hex'), /not text/],
  ['control characters', 'id,amount\na,\x1b[2J\x9b', /" \[2J "/],
]

test.each(REFUSED)('a file with %s is refused', async (...[, file, message, options]) => {
  await expect(read(file, options)).rejects.toThrow(message)
})

test('an ambiguity names its column and option as data', async () => {
  await expect(read('id;Gross\na;1.234')).rejects.toMatchObject({
    place: { line: 2, column: 'Gross', option: 'decimal' },
  })
})

test.each([
  ['a line', 'id,note\na,', 'x', /^Line 2.*LINE_BYTES_MAX/],
  ['a quoted cell', 'id,note\na,"', 'x\n', /^Line 2.*LINE_BYTES_MAX/],
  ['a row of separators', 'id,note\na,"', `\n"${','.repeat(500)}"`, /^Line 2.*LINE_BYTES_MAX/],
  ['an ambiguity', 'id;amount\n', 'a;1,234\n', /^Line 2.*--decimal/],
])('%s without an end is refused within the first megabyte', async (_, start, repeated, message) => {
  async function* endless() {
    yield Buffer.from(start)
    const chunk = Buffer.from(repeated.repeat(10_000 / repeated.length))
    for (let bytes = 0; bytes < 1_000_000; bytes += chunk.length) yield chunk
    throw new Error('read too far')
  }
  const drained = async () => {
    for await (const row of (await openStatement(endless())).rows) expect(row).toBeUndefined()
  }
  await expect(drained()).rejects.toThrow(message)
})

test('amounts and times that Intl writes in any usual language are read exactly, or asked about', async () => {
  const payment = fc.record({
    units: fc.oneof(fc.bigInt(-(10n ** 18n), 10n ** 18n), fc.bigInt(0n, 99_999n)),
    atMs: fc.integer({ min: 1_000_000_000, max: 2_000_000_000 }).map((seconds) => seconds * 1_000),
  })
  const language = fc.constantFrom('en-US', 'en-GB', 'en-IN', 'de', 'de-CH', 'fr', 'nl', 'sv', 'pt-BR', 'it', 'pl')
  const currency = fc.constantFrom(['EUR', 2] as const, ['JPY', 0] as const, ['KWD', 3] as const)
  const property = fc.property(
    fc.array(payment, { minLength: 1, maxLength: 4 }),
    language,
    currency,
    async (payments, locale, [code, decimals]) => {
      const money = new Intl.NumberFormat(locale, { style: 'currency', currency: code, currencyDisplay: 'code' })
      const expected = payments.map(({ units, atMs }) => {
        const digits = String(units < 0n ? -units : units).padStart(decimals + 1, '0')
        const amount =
          (units < 0n ? '-' : '') +
          (decimals === 0 ? digits : `${digits.slice(0, -decimals)}.${digits.slice(-decimals)}`)
        return { amount, atMs, currency: code }
      })
      const rows = expected.map(
        ({ amount, atMs }) =>
          `a;${money.format(amount as `${number}`)};${new Date(atMs).toLocaleString(locale, { timeZone: 'UTC' })}`,
      )
      await read(lines('id;amount;date', ...rows)).then(
        (result) => expect(result.rows).toMatchObject(expected),
        (error: Error) => expect(error.message).toMatch(/ open\. Give --/),
      )
    },
  )
  await fc.assert(property, { numRuns: 300 })
})

test('damaged files give well-formed rows or a StatementError, however their bytes arrive', async () => {
  const samples = [
    lines(
      'Title',
      'id,amount,currency,date',
      'a,"1,234.50",EUR,13/04/2026 10:00 PM',
      'é,(7),JPY,4 Mar 2026',
      'Total,1,,',
    ),
    lines('{"id":"a","amount":1.5e1,"created":1772582700}', '{"id":7,"amount":"2,50 €","x":{"y":[1]}}'),
  ]
  const edit = fc.tuple(
    fc.nat(130),
    fc.nat(2),
    fc.oneof(fc.constantFrom(...Buffer.from('",;.-\r\n019e{\\')), fc.nat(255)),
  )
  const outcome = (file: Buffer, chunkBytes: number) =>
    read(file, {}, chunkBytes).then(
      ({ rows }) => rows,
      (error: unknown) => (error instanceof StatementError ? undefined : Promise.reject(error as Error)),
    )
  const property = fc.property(
    fc.constantFrom(...samples),
    fc.array(edit, { maxLength: 4 }),
    fc.integer({ min: 1, max: 20 }),
    async (sample, edits, chunkBytes) => {
      const file = Buffer.from(
        edits.reduce((bytes, [at, cut, byte]) => bytes.toSpliced(at, cut, byte), [...Buffer.from(sample)]),
      )
      const rows = await outcome(file, 65_536)
      expect(await outcome(file, chunkBytes)).toEqual(rows)
      for (const { id, amount = '0', atMs = 0 } of rows ?? []) {
        expect([Boolean(id), Number.isSafeInteger(atMs)]).toEqual([true, true])
        expect(amount).toMatch(/^-?(0|[1-9]\d*)(\.\d+)?$/)
      }
    },
  )
  await fc.assert(property, { numRuns: 400 })
})

test.for(['Amount (EUR)', 'amount_eur', 'Gross in EUR', 'Amount [€]'])('%s is a column of euros', async (name) => {
  const { rows } = await read(lines(`id,amount_net,${name}`, 'ch_1,1.00,12.50', 'Closing balance,1.00,12.50'))
  expect(rows).toEqual([{ id: 'ch_1', amount: '12.50', currency: 'EUR', line: 2 }])
})
