/**
 * Windows input: arguments that a shell has taken from a file of Windows, and programs that PowerShell has saved.
 *
 * An id with an invisible character matches nothing, and a command would report that as its result.
 *
 * @module
 */

import { existsSync, readFileSync, statSync } from 'node:fs'
import { UsageError } from './io.ts'

/** Prose, JSON and SQL mean the same with any line end. */
const FREE_TEXT = ['--reason', '--found', '--payload']
const FREE_TEXT_OF_PROBE = ['--data', '-d', '--other', '--count', '--header', '-H']
const FLAG = /^--?[a-z][a-z-]*(?==|$)/i

/** The message names the place and never the value, which may be a secret. @throws {UsageError} */
export function refuseMisreadWords(words: readonly string[]): void {
  const free = words[0] === 'probe' || words[0] === 'kill-test' ? FREE_TEXT_OF_PROBE : FREE_TEXT
  for (const [index, word] of words.entries()) {
    const before = words[index - 1] ?? ''
    const flag = (FLAG.exec(word) ?? FLAG.exec(before.includes('=') ? '' : before))?.[0]
    const flaw = flawOf(word, free.includes(flag ?? ''))
    if (flaw === undefined) continue
    const place = flag === undefined ? `Argument ${index + 1}` : `The value after ${flag}`
    throw new UsageError(
      `${place} ${flaw}. If it comes from a file or a script, save that as UTF-8 without BOM, with LF`,
    )
  }
}

/** Node.js and esbuild would only report an unexpected token. @throws {UsageError} */
export function refuseUtf16(path: string): void {
  if (!existsSync(path) || !statSync(path).isFile()) return
  if (/^(fffe|feff)/.test(readFileSync(path).toString('hex', 0, 2)))
    throw new UsageError(`${path} is saved as UTF-16, which Node.js cannot load. Save it as UTF-8`)
}

function flawOf(word: string, isFreeText: boolean): string | undefined {
  // Node.js puts U+FFFD in the place of each byte that it cannot decode.
  if (word.includes('\uFFFD')) return 'is not UTF-8, but perhaps UTF-16 or Windows-1252'
  if (word.includes('\uFEFF')) return 'has a byte order mark (BOM)'
  // A value of several lines was not read as a line of a file, and may match stored text.
  const hasReturn = word.includes('\n') ? word.endsWith('\r') : word.includes('\r')
  return hasReturn && !isFreeText ? 'has a carriage return (CR), the line end of Windows' : undefined
}
