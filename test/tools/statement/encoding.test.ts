import { Readable } from 'node:stream'
import { expect, test } from 'vitest'
import { linesOf } from '../../../tools/statement/lines.ts'
import { read } from './files.ts'

const utf16 = (text: string) => Buffer.from(text, 'utf16le')
const windows = (text: string) => Buffer.from(text.replaceAll('€', '\x80'), 'latin1')
const SAVED: Record<string, (text: string) => Buffer> = {
  'UTF-8': (text) => Buffer.from(text),
  'UTF-8 with a BOM': (text) => Buffer.from(`\ufeff${text}`),
  'UTF-16 LE': utf16,
  'UTF-16 LE with a BOM': (text) => utf16(`\ufeff${text}`),
  'UTF-16 BE': (text) => utf16(text).swap16(),
  'UTF-16 BE with a BOM': (text) => utf16(`\ufeff${text}`).swap16(),
  'Windows-1252': windows,
}
const ASCII_ROWS = 'ch_1,order 7,10\n'.repeat(20_000)
const TEXTS = {
  'a single umlaut': 'id\nMüller',
  'a single euro sign': 'id;amount\n1;5 €',
  'a letter as its last byte': 'id\nCafé',
  'one umlaut among English words': 'id,note\n1,the rest of the order is in the mail to Müller and the others',
  'letters that look Polish in another encoding': 'id;nazwa\n1;przez pracê na przyk³ad nie jest siê',
  'its first umlaut after 300 kB': `${ASCII_ROWS}ch_2,Müller,5 €`,
  'its first umlaut at the end of a piece': `${ASCII_ROWS.slice(0, 32_767)}ä,1`,
}

async function textOf(file: Buffer, isCut = false): Promise<string> {
  const all: string[] = []
  for await (const lines of linesOf(Readable.from([file]), isCut)) all.push(...lines)
  return all.join('\n')
}

for (const [encoding, saved] of Object.entries(SAVED)) {
  test.each(Object.entries(TEXTS))(`a file in ${encoding} with %s keeps its text`, async (_, text) => {
    expect(await textOf(saved(text))).toBe(text)
  })
}

test('the start of a file may end inside a character', async () => {
  const start = Buffer.from('id\nMüller\nMö').subarray(0, -1)
  expect(await textOf(start, true)).toBe('id\nMüller')
})

test.each([
  ['UTF-8, then Windows-1252', [Buffer.from('Müller\n'), windows('Möller\n')]],
  ['UTF-8, and much later Windows-1252', [Buffer.from(`Müller\n${ASCII_ROWS}`), windows('Möller\n')]],
  ['Windows-1252, and much later UTF-8', [windows(`Müller\n${ASCII_ROWS}`), Buffer.from('Möller\n')]],
  ['half a character of UTF-16 at its end', [utf16('id\nMüller').subarray(0, -1)]],
])('a file with %s is refused', async (_, parts) => {
  await expect(textOf(Buffer.concat(parts))).rejects.toThrow('or mixes them')
})

test('the reading names its encoding, and an option sets another', async () => {
  const czech = Buffer.from('id,reference,amount\nch_1,Dvo\xf8\xe1k,1.00\n', 'latin1')
  expect((await read(czech)).reading).toMatchObject({
    encoding: 'windows-1252',
    notes: expect.arrayContaining([expect.stringContaining('--encoding')]),
  })
  expect(await read(czech, { encoding: 'cp1250' })).toMatchObject({
    rows: [{ reference: 'Dvořák' }],
    reading: { encoding: 'windows-1250' },
  })
  await expect(read(czech, { encoding: 'utf-8' })).rejects.toThrow('not text in utf-8')
  await expect(read(czech, { encoding: 'czech' })).rejects.toThrow('--encoding takes')
})
