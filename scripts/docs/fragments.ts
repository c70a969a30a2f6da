/**
 * The blocks marked `ts fragment`, as programs that are type-checked against the built package.
 *
 * A fragment leaves out the imports and the names that its page has introduced. For the page NAME.md, ./fragments/NAME.txt holds those.
 */
import { existsSync, readFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { APPLICATION } from './docstrings.ts'

/** A fragment of the page `path` as a module. In its block it may declare a name of the surroundings again. */
export function surrounded(path: string, fragment: string): string {
  const file = join(import.meta.dirname, 'fragments', `${basename(path, '.md')}.txt`)
  return `${APPLICATION}\n${existsSync(file) ? readFileSync(file, 'utf8') : ''}\n{\n${fragment}}\n`
}
