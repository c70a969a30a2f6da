/**
 * Examples: the TypeScript blocks of README.md and docs that no file holds.
 *
 * A block whose second word is a path shows a file (./extracts.ts) and is left out here. A block that starts with three
 * backticks and `ts` is complete by itself and type-checked against the built package; `ts fragment` is checked with the
 * names that ./fragments.ts gives to its page.
 */
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { surrounded } from './fragments.ts'
import { fencesOf } from './markdown.ts'

export interface Example {
  /** `README.md:12`. */
  readonly name: string
  readonly code: string
}

const LANGUAGES = new Set(['ts', 'typescript'])

/** Files whose blocks are examples. */
export function exampleFiles(): readonly string[] {
  const docs = readdirSync('docs', { recursive: true, encoding: 'utf8' })
    .filter((path) => path.endsWith('.md'))
    .map((path) => join('docs', path))
    .sort()
  return [...(existsSync('README.md') ? ['README.md'] : []), ...docs]
}

/** The examples of one file. */
export function examplesOf(path: string, markdown: string): readonly Example[] {
  return fencesOf(markdown).flatMap(({ words: [language = '', tag], line, code }) => {
    if (!LANGUAGES.has(language) || tag?.includes('/') === true) return []
    const name = `${path}:${line}`
    if (tag === 'fragment') return [{ name, code: surrounded(path, code) }]
    if (tag !== undefined) throw new Error(`${name}: "${tag}" is neither a file nor "fragment"`)
    return [{ name, code }]
  })
}

/** All examples, written as modules below `folder`, which must be inside the package so that its name resolves. */
export function writeExamples(folder: string): readonly (Example & { readonly file: string })[] {
  rmSync(folder, { recursive: true, force: true })
  mkdirSync(folder, { recursive: true })
  return [...exampleFiles(), 'CHANGELOG.md'].flatMap((path) =>
    examplesOf(path, readFileSync(path, 'utf8')).map((example) => {
      const file = resolve(folder, `${example.name.replaceAll(/[^a-zA-Z0-9]+/g, '-')}.ts`)
      writeFileSync(file, `${example.code}\nexport {}\n`)
      return { ...example, file }
    }),
  )
}
