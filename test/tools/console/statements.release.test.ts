/** The questions of the page Statement, without HTTP. */
import { execFileSync } from 'node:child_process'
import { mkdtemp, readFile, rm, symlink, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { Readable } from 'node:stream'
import { parse } from 'csv-parse/sync'
import pg from 'pg'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { createOnce } from '../../../src/index.ts'
import { run } from '../../../tools/cli/run.ts'
import type { Asking } from '../../../tools/console/handler-types.ts'
import type { Comparing } from '../../../tools/console/protocol.ts'
import { uploads } from '../../../tools/console/statements/index.ts'
import { memory } from '../../../tools/memory/store/index.ts'
import { migratedDatabase } from '../../support/database.ts'

const NOW = new Date().toJSON()
const PERIOD = { fromMs: Date.now() - 3_600_000, toMs: Date.now() + 3_600_000 }
const GERMAN = { column: { id: 'Nr.', reference: "Kunde's Bestellung", amount: 'Betrag', date: 'Datum' } }
const PAID = ['ch_1;order-1', 'ch_2;order-2']
const file = (...rows: string[]) =>
  ["Nr.;Kunde's Bestellung;Betrag;Datum;Art", ...rows.map((row) => `${row};12,50 €;${NOW};$a b`)].join('\n')
const comparing = { ...PERIOD, effect: 'charge', fileName: 'a.csv', options: GERMAN, resultField: 'charge.id' }

let database: Awaited<ReturnType<typeof migratedDatabase>>
let pool: pg.Pool
let asking: Asking

const columns = (text: string | Buffer, isCut = false, options = {}) =>
  uploads.columns(asking, { options, isCut }, Readable.from([Buffer.from(text)]))
const compare = (text: string, given: Partial<Comparing> = {}, other: Partial<Asking> = {}) =>
  uploads.compare({ ...asking, ...other }, { ...comparing, ...given }, Readable.from([Buffer.from(text)]))

beforeAll(async () => {
  database = await migratedDatabase()
  pool = new pg.Pool({ connectionString: database.url })
  const once = createOnce({ store: postgres(pool), quiet: true })
  for (const [n, name] of ['book', 'charge', 'charge', 'pay'].entries()) {
    const facts = { amount: 1_250, currency: 'EUR', reference: `order-${n}`, direction: 'in' } as const
    const call = () => (name === 'pay' ? Promise.reject(new Error('timeout')) : { charge: { id: `ch_${n}` } })
    const effect = { request: null, delivery: 'at-most-once', patienceMs: 0, facts, call } as const
    await once.run({ scope: 'orders', key: `${n}`, payload: null }, (op) => op.effect(name, effect)).catch(() => {})
  }
  asking = { admin: once.admin, person: { name: 'ann', role: 'operator' }, signal: new AbortController().signal }
})
afterAll(async () => {
  await pool.end()
  await database.drop()
})

test('German names give the header and a problem in the words of the page, and rows after they are chosen', async () => {
  const text = file(...PAID, ...PAID, ...PAID)
  const { header, reading, problem, effects } = await columns(text)
  expect([header[2], reading, problem?.option, effects]).toEqual(['Betrag', null, 'column', ['book', 'charge', 'pay']])
  expect(problem?.message).toContain(
    'with the setting "Provider\'s id", or of its keys with the setting "Idempotency key"',
  )
  const chosen = await columns(text, false, GERMAN)
  expect(chosen).toMatchObject({ problem: undefined, rows: { length: 5 }, period: { lastAtMs: Date.parse(NOW) } })
  const page = await readFile('console/pages/statement.tsx', 'utf8')
  const { notes = [] } = (await columns('id,amount\na,5 €')).reading ?? {}
  const labels = [...notes.join().matchAll(/"(.*?)"/g)].map(([, label = '']) => label)
  expect(labels.filter((label) => page.includes(label))).toEqual(['Date', 'Amounts are in cents'])
})

test('a file may be cut at any byte after its first row, and only a whole file must settle its amounts', async () => {
  const csv = ['id,amount,note\na,1.50,x\n', 'b,2.50,"two\n€ lines"\nc,3.50,😀\n']
  for (const [start = '', rest] of [csv, ['{"id":"a","amount":1.5}\n', '{"id":"b","amount":2.5}\n']]) {
    for (const encoding of ['utf8', 'utf16le'] as const) {
      const bytes = Buffer.from(start + rest, encoding)
      for (let end = Buffer.byteLength(start, encoding); end < bytes.length; end++) {
        const { problem, rows } = await columns(bytes.subarray(0, end), true)
        expect([problem, rows[0]?.id]).toEqual([undefined, 'a'])
      }
    }
  }
  const open = 'id;amount\na;1,234\n'
  expect((await columns(open, true)).problem).toBeUndefined()
  expect((await columns(open)).problem).toMatchObject({
    option: 'decimal',
    message: expect.stringMatching(/"Decimals"$/),
  })
  await expect(compare(open, { options: {} })).rejects.toMatchObject({
    place: { option: 'decimal' },
    message: expect.stringMatching(/^Line 2, .*"Decimals"$/),
  })
})

test('R51: a double charge comes before a flood of strangers, its act mends it, and formulas stay text', async () => {
  const text = file('=1+1;@A1', ...Array.from({ length: 150 }, (_, n) => `py_${n};`), ...PAID, 'ch_9;order-2')
  const { differences, total, csv, csvRows } = await compare(text)
  expect([differences.length, total, csvRows, differences[1]?.act]).toEqual([101, 152, 152, undefined])
  expect(parse(csv, { bom: true, columns: true })[0]).toMatchObject({ id: "'=1+1", reference: "'@A1" })
  const { kind, act } = differences[0] ?? {}
  if (act?.act !== 'accountForRows') throw new Error(`the first difference is ${kind}`)
  await asking.admin.accountForRows(act, { actor: 'ann', reason: 'refunded' })
  expect([kind, (await compare(text)).counts.twice]).toEqual(['twice', 0])
})

test('a call in doubt that has a row is offered as found, with the id of the row at the field of the result', async () => {
  const [{ call, act } = {}] = (await compare(file('ch_3;order-3'), { effect: 'pay' })).differences
  expect(act).toEqual({
    act: 'resolve',
    id: call?.id,
    effect: 'pay',
    proof: 'found',
    result: '{"charge":{"id":"ch_3"}}',
  })
})

test('the command, split by a shell, writes the same differences', async ({ onTestFinished }) => {
  const cwd = await mkdtemp(join(tmpdir(), 'effectively-once-upload-'))
  onTestFinished(() => rm(cwd, { recursive: true }))
  const [fileName, text] = ["-März's $HOME.csv", file(...PAID, 'ch_8;order-1')]
  await symlink(resolve('node_modules'), join(cwd, 'node_modules'))
  await writeFile(join(cwd, fileName), text)
  const options = { ...GERMAN, where: [['Art', '$a b']], dateOrder: 'dmy', zone: '-05:00' } as const
  const { command, csv } = await compare(text, { fileName, options, edgeMs: 0 })
  const words = execFileSync('sh', ['-c', `printf '%s\\n' ${command} --csv out.csv`], { encoding: 'utf8' })
  const io = { out() {}, err() {}, env: { DATABASE_URL: database.url }, cwd, signal: asking.signal }
  expect(await run(words.trim().split('\n').slice(3), '0.0.0', io)).toBe(3)
  expect(await readFile(join(cwd, 'out.csv'), 'utf8')).toBe(csv)
})

test('the report names the setting for a failed row, which then settles its call', async () => {
  const text = ['id,reference,amount,status,currency,date', 'ch_1,order-1,12.50,paid', 'ch_2,order-2,12.50,failed']
    .map((row, line) => (line === 0 ? row : `${row},EUR,${NOW}`))
    .join('\n')
  const plain = await compare(text, { options: {} })
  expect(plain.notes.join(' ')).toContain('tick "A failed row settles its call"')
  const { differences, command } = await compare(text, { options: { acceptFailed: true } })
  expect([differences, command]).toEqual([[], expect.stringMatching(/ --accept-failed$/)])
})

test.each([
  ['{"effect":["charge"]}', 'effect takes text'],
  [`{"fileName":"${'a'.repeat(1_001)}"}`, 'TEXT_CHARS_MAX'],
  ['{"fromMs":null}', 'fromMs'],
  ['{"sign":"both"}', 'sign'],
  ['{"onProgress":1}', 'unknown option'],
  ['{"options":null}', 'takes an object'],
  ['{"options":{"column":{"__proto__":"a"}}}', 'unknown option'],
  ['{"options":{"column":{"id":1}}}', 'column takes text'],
  ['{"options":{"where":["ab"]}}', 'pairs'],
  ['{"options":{"minorUnits":"no"}}', 'true or false'],
])('wrong input %# is refused as a TypeError', async (given, message) => {
  const refusal = { name: 'TypeError', message: expect.stringContaining(message) }
  await expect(compare(file(...PAID), JSON.parse(given))).rejects.toMatchObject(refusal)
})

test('a closed connection stops the comparison, and a store without calls is absent', async () => {
  await expect(compare(file(...PAID), {}, { signal: AbortSignal.abort('closed') })).rejects.toBe('closed')
  const { admin } = createOnce({ store: memory() })
  await expect(compare(file(...PAID), {}, { admin })).rejects.toMatchObject({ kind: 'absent' })
})
