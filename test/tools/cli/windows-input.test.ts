import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { run } from '../../../tools/cli/run.ts'
import { refuseMisreadWords } from '../../../tools/cli/windows-input.ts'

async function refusalOf(words: readonly string[], cwd = process.cwd()): Promise<string> {
  const lines: string[] = []
  const print = (text: string): void => void lines.push(text)
  const io = { out: print, err: print, env: {}, cwd, signal: new AbortController().signal }
  expect(await run(words, '0.0.0', io)).toBe(2)
  return lines.join('\n')
}

test.for<readonly [readonly string[], string]>([
  [['erase', '--header', 'customer=c-42\r'], 'after --header has a carriage return'],
  [['erase', '--scope=\uFEFFc-42'], 'after --scope has a byte order mark'],
  [['show', '--key', 'c-42\uFFFD'], 'after --key is not UTF-8'],
  [['audit', '--subject', 'c-42\r'], 'after --subject has a carriage return'],
  [['redrive', '--error', 'c-42\r'], 'after --error has a carriage return'],
  [['resend', '--reason=why', 'c-42\r'], 'Argument 3 has a carriage return'],
  [['resolve', '--found', '"c-42 M\uFFFDller"'], 'after --found is not UTF-8'],
  [['retire', '\uFEFFc-42'], 'Argument 2 has a byte order mark'],
])('%j is refused by name, without the value', async ([words, flaw]) => {
  const refusal = await refusalOf(words)
  expect(refusal).toContain(flaw)
  expect(refusal).not.toContain('c-42')
})

test('prose, JSON and SQL may have the line ends of Windows', () => {
  expect(() => refuseMisreadWords(['resolve', '--found', '{}\r', '--reason=one\r\ntwo'])).not.toThrow()
  expect(() => refuseMisreadWords(['probe', '--count', 'select\r\n1', '-H', 'A: b\r'])).not.toThrow()
})

test.for([['list', '--config'], ['drill']])('a program in UTF-16 is refused by name: %s', async (words, context) => {
  const cwd = mkdtempSync(join(tmpdir(), 'misread-'))
  context.onTestFinished(() => rmSync(cwd, { recursive: true }))
  writeFileSync(join(cwd, 'file.mjs'), '\uFEFFexport default {}', 'utf16le')
  expect(await refusalOf([...words, 'file.mjs'], cwd)).toContain('is saved as UTF-16')
})
