/** Writes dist/types: the declarations of the entry points, and of the files that those import. */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, posix } from 'node:path'
import { isolatedDeclarationSync } from 'rolldown/experimental'

const COMMENT = /\/\*\*[\s\S]*?\*\//g
const RELATIVE_IMPORT = /(?:from |import |import\()["'](\.[^"']+\.ts)["']/g

/**
 * Each file is made from its text alone, as `isolatedDeclarations` allows. This does not look for type errors:
 * `npm run types` does, and takes twenty times as long. Members that are tagged as internal are left out.
 */
export function writeDeclarations(entryPoints: readonly string[]): void {
  const sources = new Set(entryPoints)
  for (const source of sources) {
    const { code, errors } = isolatedDeclarationSync(source, readFileSync(source, 'utf8'), { stripInternal: true })
    if (errors.length > 0) throw new Error(errors.map(({ codeframe, message }) => codeframe ?? message).join('\n'))
    for (const [, path = ''] of code.replaceAll(COMMENT, '').matchAll(RELATIVE_IMPORT)) {
      sources.add(posix.join(posix.dirname(source), path))
    }
    const target = posix.join('dist/types', source.replace(/\.ts$/, '.d.ts'))
    mkdirSync(dirname(target), { recursive: true })
    // API Extractor writes spaces as well.
    writeFileSync(
      target,
      code.replaceAll(/^\t+/gm, (tabs) => '    '.repeat(tabs.length)),
    )
  }
}
