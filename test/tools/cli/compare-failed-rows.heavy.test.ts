/** `compare` on an invoice whose first payment failed after its call, and on one that was declined at once. */
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import pg from 'pg'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { type CompareReport, createOnce } from '../../../src/index.ts'
import { run } from '../../../tools/cli/run.ts'
import { migratedDatabase } from '../../support/database.ts'

const FLAG = '--accept-failed'
const PAID = 'tr_2,invoice-1,9.00,paid'
const FAILED = 'tr_1,invoice-1,9.00,failed'

let database: Awaited<ReturnType<typeof migratedDatabase>>
let folder: string

beforeAll(async () => {
  database = await migratedDatabase()
  folder = await mkdtemp(join(tmpdir(), 'effectively-once-compare-'))
  const pool = new pg.Pool({ connectionString: database.url })
  const once = createOnce({ store: postgres(pool) })
  for (const [effect, id, reference, status, direction] of [
    ['charge', 'tr_1', 'invoice-1', 'pending', 'in'],
    ['charge', 'tr_2', 'invoice-1', 'pending', 'in'],
    ['charge', 'tr_3', 'invoice-2', 'failed', 'in'],
    ['refund', 're_1', 'invoice-3', 'pending', 'refund'],
    ['credit', 're_2', 'invoice-4', 'pending', 'in'],
    ['transfer', 'po_1', 'invoice-5', 'pending', 'out'],
    ['pay', 'tr_4', 'invoice-6', 'pending', undefined],
  ] as const) {
    await once.run({ scope: 'shop', key: id, payload: null }, (op) =>
      op.effect(effect, {
        request: null,
        facts: direction === undefined ? { reference } : { amount: 900, currency: 'EUR', reference, direction },
        delivery: 'keyed',
        call: () => ({ id, status }),
        declined: (payment) => payment.status === 'failed',
      }),
    )
  }
  await pool.end()
})
afterAll(async () => {
  await database.drop()
  await rm(folder, { recursive: true, force: true })
})

async function compare(rows: readonly string[], flags: readonly string[] = [], effect = 'charge') {
  const lines = rows.map((row) => `${row},EUR,${new Date().toJSON()}\n`)
  const file = join(folder, 'rows.csv')
  await writeFile(file, ['id,reference,amount,status,currency,date\n', ...lines])
  const period = ['--from', '1d', '--to', new Date(Date.now() + 86_400_000).toJSON()]
  const out: string[] = []
  const code = await run(['compare', file, '--json', '--effect', effect, ...period, ...flags], '0.0.0', {
    out: (text) => out.push(text),
    err: () => {},
    env: { DATABASE_URL: database.url },
    cwd: process.cwd(),
    signal: new AbortController().signal,
  })
  const { differences, notes } = JSON.parse(out.join('')) as CompareReport
  return { code, kinds: differences.map(({ kind }) => kind), notes: notes.join(' ') }
}

test('a failed row leaves its call a difference, and the report advises the flag', async () => {
  expect(await compare([PAID, FAILED])).toEqual({ code: 3, kinds: ['missing'], notes: expect.stringContaining(FLAG) })
})

test.for([[[]], [['--where', 'status=paid']]])(
  'with the flag and %j, a failed row settles its call',
  async ([more = []]) => {
    const notes = expect.stringContaining('failed: 1. They count as settled.')
    expect(await compare([PAID, FAILED], [FLAG, ...more])).toEqual({ code: 0, kinds: [], notes })
  },
)

test('a settled call at the edge of the period is not a second payment of its invoice', async () => {
  const edge = ['--edge-ms', '172800000']
  expect((await compare([PAID, FAILED], edge)).kinds).toEqual(['twice'])
  expect((await compare([PAID, FAILED], [...edge, FLAG])).kinds).toEqual([])
})

test.for<[string, string[], string[]?, string?]>([
  ['a row with another id', [PAID, 'tr_9,invoice-1,9.00,failed']],
  ['an open payment', [PAID, 'tr_1,invoice-1,9.00,requires_action']],
  ['a failed refund of the payment', [PAID, 'tr_1,invoice-1,-9.00,failed']],
  ['a payment that also has a paid row', [PAID, FAILED, 'tr_1,invoice-1,9.00,paid']],
  ['a call without a direction', ['tr_4,invoice-6,9.00,failed'], [], 'pay'],
  ['a refund by its direction', ['re_1,invoice-3,9.00,failed'], [], 'refund'],
  ['a transfer by its direction', ['po_1,invoice-5,9.00,failed'], [], 'transfer'],
  ['a refund by its sign', ['re_2,invoice-4,-9.00,failed'], ['--sign', 'negative'], 'credit'],
])('the flag is not advised for %s, and changes nothing', async ([, rows, flags = [], effect]) => {
  const report = await compare(rows, flags, effect)
  expect(report.code).not.toBe(0)
  expect(report.notes).not.toContain(FLAG)
  expect(await compare(rows, [...flags, FLAG], effect)).toEqual(report)
})

test('a declined call that the statement shows as paid is reported', async () => {
  expect((await compare([PAID, FAILED, 'tr_3,invoice-2,9.00,paid'], [FLAG])).kinds).toEqual(['failed-but-charged'])
})

test('a misread file lists its differences, but ends as a failed comparison', async () => {
  expect(await compare(['tr_4x,other,9.00,paid'], [], 'pay')).toMatchObject({ code: 1, kinds: ['unknown', 'missing'] })
})
