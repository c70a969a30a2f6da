/** The built command compares files with the calls in a database. */
import { execFile } from 'node:child_process'
import { mkdtemp, readdir, readFile, rm, truncate, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { dirname, join, resolve } from 'node:path'
import { parse } from 'csv-parse/sync'
import pg from 'pg'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { createOnce } from '../../../src/index.ts'
import { run } from '../../../tools/cli/run.ts'
import { FILE_BYTES_MAX } from '../../../tools/statement/lines.ts'
import { command } from '../../support/built.ts'
import { migratedDatabase } from '../../support/database.ts'

const main = resolve(command())
const PERIOD = ['--effect', 'charge', '--from', '1d', '--to', new Date(Date.now() + 86_400_000).toJSON()]
const NOW = new Date().toLocaleString('de', { timeZone: 'Europe/Berlin' })
const HEADER = 'Nr.;Bestellung;Betrag;Datum'
const GERMAN = ['id=Nr.', 'reference=Bestellung', 'amount=Betrag', 'date=Datum']
  .flatMap((column) => ['--column', column])
  .concat('--zone', 'Europe/Berlin')
const PAID = [`ch_1;order-1;1.250,00 €;${NOW}`, `ch_2;order-2;1.250,00 €;${NOW}`]

let database: { readonly url: string; drop(): Promise<void> }
let folder: string
let secondOrder: string | undefined

beforeAll(async () => {
  database = await migratedDatabase()
  folder = await mkdtemp(join(tmpdir(), 'effectively-once-compare-'))
  const pool = new pg.Pool({ connectionString: database.url })
  const once = createOnce({ store: postgres(pool) })
  for (const n of [1, 2]) {
    const facts = { amount: 125_000, currency: 'EUR', reference: `order-${n}`, direction: 'in' } as const
    await once.run({ scope: 'orders', key: `${n}`, payload: null }, (op) =>
      op.effect('charge', { request: null, delivery: 'keyed', facts, call: () => ({ id: `ch_${n}` }) }),
    )
  }
  secondOrder = (await once.admin.show({ scope: 'orders', key: '2' }))?.id
  await pool.end()
})
afterAll(async () => {
  await database.drop()
  await rm(folder, { recursive: true, force: true })
})

/** As Excel saves "Unicode text" in Germany. */
async function saved(name: string, ...rows: string[]): Promise<string> {
  await writeFile(
    join(folder, name),
    ['\ufeffUmsätze', '', HEADER, ...rows, 'Summe;;3.750,00 €;'].join('\r\n'),
    'utf16le',
  )
  return join(folder, name)
}

async function cli(...words: string[]) {
  const [out, err, progress]: [string[], string[], string[]] = [[], [], []]
  const code = await run(words, '0.0.0', {
    out: (text) => out.push(text),
    err: (text) => err.push(text),
    progress: (text) => progress.push(text),
    env: { DATABASE_URL: database.url },
    cwd: process.cwd(),
    signal: new AbortController().signal,
  })
  return { code, out: out.join('\n'), err: err.join('\n'), progress }
}

test('R51: a planted double charge is found from the file, and is gone after the printed command', async () => {
  const words = ['compare', await saved('twice.csv', ...PAID, `ch_3;order-2;1.250,00 €;${NOW}`), ...PERIOD, ...GERMAN]
  const env = { ...process.env, DATABASE_URL: database.url }
  const found = await new Promise<{ code: unknown; out: string; err: string }>((done) =>
    execFile(process.execPath, [main, ...words], { env }, (error, out, err) => done({ code: error?.code, out, err })),
  )
  expect(found.code).toBe(3)
  expect(found.out).toMatch(new RegExp(`^twice: operation ${secondOrder}, .* line 6: ch_3 order-2 1250.00 EUR\n`))
  expect(found.err).toContain('amount "Betrag", date "Datum".\nSkipped rows: totals and notes: 1.')

  const json = await cli(...words, '--json')
  expect([json.code, JSON.parse(json.out)]).toMatchObject([3, { rows: 3, total: 1, counts: { twice: 1 } }])

  const mending = /effectively-once (account .*)/.exec(found.out)?.[1] ?? ''
  expect((await cli(...mending.split(' '))).code).toBe(0)
  const after = await cli(...words)
  expect([after.code, after.out]).toEqual([0, expect.stringContaining('Differences: none.')])
  expect(after.progress.at(-1)).toBe('2 calls, 3 rows (100 %), 0 differences')
})

test('all differences are written as cells that stay text, and many of one kind hide no other', async () => {
  const ids = ['=1+1', '@A1', '-2', '007', '8815000000000001', 'MAR1', '"a;=1"', 'x\x1b[2J']
  const strangers = [...ids, ...Array.from({ length: 1_200 }, (_, n) => `py_${n}`)].map((id) => `${id};;5,00 €;${NOW}`)
  const csv = join(folder, 'differences.csv')
  const file = await saved('many.csv', ...strangers, `ch_1;order-1;1,25 €;${NOW}`, ...PAID.slice(1))
  const { code, out } = await cli('compare', file, ...PERIOD, ...GERMAN, '--csv', csv)
  expect(code).toBe(3)
  expect(out).toMatch(/^amount: operation .* 1.25 EUR$[^]*Not shown: 1188\./m)
  expect(out).not.toContain('\x1b')
  const written = parse<Record<string, string>>(await readFile(csv), { bom: true, columns: true })
  expect(written).toHaveLength(1_209)
  const shown = ["'=1+1", "'@A1", "'-2", "'007", "'8815000000000001", "'MAR1", "a;'=1", 'x [2J']
  expect(written.slice(0, ids.length).map(({ id }) => id)).toEqual(shown)
  expect(written.at(-1)).toMatchObject({
    kind: 'amount',
    our_amount: '1250.00',
    amount: '1.25',
    our_reference: 'order-1',
    our_id: 'ch_1',
    line: '1212',
  })
})

test('a row that cannot be read ends with exit code 2, and leaves neither a report nor a file', async () => {
  const file = await saved('late.csv', `py_1;;5,00;${NOW}`, ...PAID, `ch_4;;5.00;${NOW}`)
  const result = await cli('compare', file, ...PERIOD, ...GERMAN, '--csv', join(folder, 'unwritten.csv'))
  expect(result).toMatchObject({ code: 2, out: '', err: expect.stringMatching(/Line 7, column "Betrag".*--decimal/) })
  expect((await readdir(folder)).join()).not.toContain('unwritten')
})

test('a comparison in which no row counts fails', async () => {
  const file = await saved('old.csv', 'py_1;;5,00;01.02.2020')
  const { code, out } = await cli('compare', file, ...GERMAN, '--effect', 'charge', '--from', '9d', '--to', '8d')
  expect([code, out]).toEqual([1, expect.stringContaining('No row could be compared')])
})

test('--zone applies to the period, and a partly checked file fails', async () => {
  const day = new Date(Date.now() - 5 * 86_400_000).toJSON().slice(0, 10)
  const file = await saved('zone.csv', ...PAID, `py_1;;5,00;${day} 00:30`)
  const from = (start: string) => cli('compare', file, ...PERIOD, '--from', start, ...GERMAN)
  expect(await from(day)).toMatchObject({ code: 3, out: expect.stringContaining('1 unknown') })
  expect(await from(`${day}T00:00Z`)).toMatchObject({ code: 1, out: expect.stringContaining('is incomplete') })
})

test('wrong use is refused before the file is read', async () => {
  const [file, huge] = [await saved('kept.csv', ...PAID), await saved('huge.csv')]
  await truncate(huge, FILE_BYTES_MAX + 1)
  for (const [words, message] of [
    [[file, '--effect', 'charge'], '--from and --to'],
    [[folder, ...PERIOD], 'is not a file'],
    [[huge, ...PERIOD], 'FILE_BYTES_MAX'],
    [[file, ...PERIOD, '--csv', file], 'other than the statement'],
    [[file, ...PERIOD, '--column', 'price=Betrag'], 'one of id, key'],
  ] as const) {
    expect(await cli('compare', ...words)).toMatchObject({ code: 2, err: expect.stringContaining(message) })
  }
})

test('the CSV parser is in one chunk with its licence, which neither the command nor the console loads at its start', async () => {
  const chunks = join(dirname(main), '../shared/chunks')
  const texts = await Promise.all(
    (await readdir(chunks))
      .filter((name) => name.endsWith('.js'))
      .map(async (name) => [name, await readFile(join(chunks, name), 'utf8')]),
  )
  const [[name, text] = [], ...others] = texts.filter(([, code]) => code?.includes('CSV_QUOTE_NOT_CLOSED'))
  expect([text, others]).toEqual([expect.stringMatching(/Copyright \(c\) 2010 Adaltas\s+Permission is hereby/), []])
  const built = join(dirname(main), '..')
  const entryPoints = (await readdir(built, { recursive: true })).filter((file) =>
    /^(?!shared.chunks).*\.js$/.test(file),
  )
  const loaded = new Set([main, ...entryPoints.map((file) => join(built, file))])
  for (const file of loaded) {
    const imports = (await readFile(file, 'utf8')).matchAll(/^(?:import|export .* from|import .* from) "(\.[^"]+)"/gm)
    for (const [, path = ''] of imports) loaded.add(join(dirname(file), path))
  }
  expect([...loaded].filter((file) => dirname(file) === chunks)).not.toEqual([])
  expect(loaded).not.toContain(join(chunks, name ?? ''))
})
