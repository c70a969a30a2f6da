/** `erase` with ids that match nothing, and with files of ids. */
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import pg from 'pg'
import { describe, expect, onTestFinished, test } from 'vitest'
import { mongodb } from '../../../src/adapters/stores/mongodb/index.ts'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import type { Store } from '../../../src/contracts/store/store.ts'
import { createOnce } from '../../../src/index.ts'
import { run } from '../../../tools/cli/run.ts'
import { migratedDatabase } from '../../support/database.ts'
import { reusedDatabase, sharedMongo } from '../../support/mongodb.ts'

async function onPostgres() {
  const database = await migratedDatabase()
  const pool = new pg.Pool({ connectionString: database.url })
  onTestFinished(() => pool.end().then(() => database.drop()))
  return { store: postgres(pool) as Store<unknown>, url: database.url }
}

async function onMongo() {
  const { db, url } = await reusedDatabase(sharedMongo)
  return { store: mongodb(db) as unknown as Store<unknown>, url }
}

/** Each scope has one operation. */
async function shopWith(scopes: readonly (string | string[])[], open = onPostgres) {
  const { store, url } = await open()
  const once = createOnce({ store, quiet: true })
  for (const scope of scopes) await once.transaction({ scope, key: 'k', payload: null }, () => 'data')
  const erase = async (...words: string[]) => {
    const out: string[] = []
    const io = { out: (text: string) => out.push(text), err() {}, env: { DATABASE_URL: url }, cwd: process.cwd() }
    const all = ['erase', ...words, '--actor', 'ann', '--reason', 'a request']
    return { code: await run(all, '0', { ...io, signal: new AbortController().signal }), out }
  }
  return erase
}

async function saved(content: string | Buffer): Promise<string> {
  const folder = await mkdtemp(join(tmpdir(), 'effectively-once-erase-'))
  onTestFinished(() => rm(folder, { recursive: true }))
  await writeFile(join(folder, 'ids.csv'), content)
  return join(folder, 'ids.csv')
}

describe.each([
  ['PostgreSQL', onPostgres],
  ...(sharedMongo === undefined ? [] : [['MongoDB', onMongo] as const]),
] as const)('on %s', (_name, open) => {
  test('an id without a record has its own sentence and exit code, and an erased one succeeds again', async () => {
    const erase = await shopWith([['c-42', 'pay']], open)
    const unmatched = [['--scope=c-4'], ['--scope="c-42"', '--dry-run'], ['--scope=c-42', '--key=x'], ['--header=a=b']]
    for (const words of unmatched) {
      expect(await erase(...words)).toEqual({ code: 4, out: [expect.stringMatching(/^No record matches/)] })
    }
    expect(await erase('--scope=c-4', '--json')).toEqual({ code: 4, out: [expect.stringContaining('"noMatch":true')] })
    expect(await erase('--scope=c-42')).toEqual({ code: 0, out: ['erased 1 operations and 0 messages'] })
    for (const words of [['--scope=c-42'], ['--scope=["c-42","pay"]', '--key=k'], ['--id=audit']]) {
      expect(await erase(...words)).toEqual({ code: 0, out: [expect.stringContaining('0 operations')] })
    }
  })
})

test('a file gives the same ids however it was saved', async () => {
  const erase = await shopWith(['Zoë', '007', 'a,b', 'customer'])
  const windows = '\ufeffCustomer\r\n"Zoë",\r\n\r\n="007";\r\n,\r\n"a,b"\r\nZoë\u200b'
  const files = [
    'Zoë\n007\n"a,b"\n',
    windows,
    Buffer.from(windows, 'utf16le'),
    Buffer.from('Zoë\t\n007\n"a,b"', 'latin1'),
  ]
  for (const file of files) {
    const { code, out } = await erase('--file', await saved(file), '--dry-run', '--json')
    const reports = ['Zoë', '007', 'a,b'].map((id) => ({ id, operations: 1 }))
    expect([code, out.map((line) => JSON.parse(line))]).toMatchObject([0, reports])
  }
})

test('an id of a file that matches nothing is named, and the others are erased', async () => {
  const erase = await shopWith(['c-1', '$&"', 'c-3'].map((id) => ['acme', id]))
  expect(await erase('--file', await saved('c-1\nc-2\n$&"'), '--scope=["acme","{id}"]')).toEqual({
    code: 4,
    out: [/^line 1, "c-1": erased 1 /, /^line 2, "c-2": No record matches/, /^line 3, .* erased 1 /].map((line) =>
      expect.stringMatching(line),
    ),
  })
  expect((await erase('--scope=acme')).out).toEqual(['erased 1 operations and 0 messages'])
})

test('a file or a flag that could select other customers is refused before anything is erased', async () => {
  const erase = await shopWith(['acme'])
  for (const [file = '', ...flags] of [
    ['acme\nacme,c-1'],
    ['acme\n"c-1'],
    ['id\n\n'],
    ['c-1', '--scope=acme'],
    ['c-1', '--scope=acme', '--header=customer={id}'],
  ]) {
    expect(await erase('--file', await saved(file), ...flags), file).toEqual({ code: 2, out: [] })
  }
  expect((await erase('--scope=acme')).out).toEqual(['erased 1 operations and 0 messages'])
})

test('a file with further columns gives the ids under their title, or in the named column', async () => {
  const erase = await shopWith(['c-1', 'c-2', 'acme', 'Ann'])
  for (const [file = '', ...flags] of [
    ['customer_id,name\nc-1,Ann\nc-2,"Lee, Bo"'],
    ['Name;ID\nAnn;c-1\nLee, Bo;c-2'],
    ['c-1\tAnn\nc-2\tBo', '--column=1'],
    ['tenant,Kunde\nacme,c-1\nacme,c-2', '--column=kunde'],
  ]) {
    const { code, out } = await erase('--file', await saved(file), ...flags, '--dry-run', '--json')
    expect([code, out.map((line) => JSON.parse(line).id)], file).toEqual([0, ['c-1', 'c-2']])
  }
  for (const file of [
    'acme,c-1\nacme,c-2',
    'tenant,customer\nacme,c-1',
    'tenant_id,mail\nacme,a@b',
    'name,id\nLee,Ann,c-1',
  ])
    expect(await erase('--file', await saved(file)), file).toEqual({ code: 2, out: [] })
})

test('an id of a file matches whether its accents are composed or not', async () => {
  const erase = await shopWith(['Zo\u00eb', 'Rene\u0301'])
  expect(await erase('--file', await saved('Zoe\u0308\nRen\u00e9'))).toEqual({
    code: 0,
    out: Array(2).fill(expect.stringContaining('erased 1 operations')),
  })
})
