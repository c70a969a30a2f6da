/**
 * Locate: finds the place of a mutant, also after its code was formatted again or moved to another source file.
 *
 * A text that occurs twice is never guessed at, because the wrong place could fail the same test.
 */
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Mutant } from './mutant.ts'

/** The files that mutants can break: their texts by path from the root of the repository. */
export type Sources = ReadonlyMap<string, string>

export interface BrokenFile {
  readonly file: string
  readonly text: string
}

export function readSources(root: string): Sources {
  const files = ['src', 'tools', 'sql']
    .flatMap((folder) =>
      readdirSync(join(root, folder), { recursive: true, encoding: 'utf8' }).map((name) => join(folder, name)),
    )
    .filter((file) => /\.(ts|sql)$/.test(file) && !file.endsWith('.sql.ts'))
  return new Map(files.map((file) => [file, readFileSync(join(root, file), 'utf8')]))
}

/**
 * The first search that finds the text decides: letter by letter in the mutant's file, in any layout there, and in any
 * layout in all of `src` and `tools`. Migrations are left out of the last one: they never move, and hold former bodies of functions.
 *
 * @throws if that search finds the text twice, no search finds it, or it is in such a former body.
 */
export function brokenFile(
  { file, find, replace }: Pick<Mutant, 'file' | 'find' | 'replace'>,
  sources: Sources,
): BrokenFile {
  const searches: readonly (readonly [RegExp, (path: string) => boolean])[] = [
    [new RegExp(RegExp.escape(find), 'g'), (path) => path === file],
    [inAnyLayout(find), (path) => path === file],
    [inAnyLayout(find), (path) => !path.startsWith('sql') && !file.startsWith('sql')],
  ]
  for (const [pattern, isSearched] of searches) {
    const places = [...sources]
      .filter(([path]) => isSearched(path))
      .flatMap(([path, text]) => Array.from(text.matchAll(pattern), () => ({ path, text })))
    const [only] = places
    if (only === undefined) continue
    if (places.length > 1)
      throw new Error(
        `stale: its text is ${places.length} times in ${[...new Set(places.map(({ path }) => path))].join(', ')}`,
      )
    if (only.path.startsWith('sql') && isInFunction(only.text, only.text.search(pattern)))
      throw new Error('stale: a source file replaces its function')
    return { file: only.path, text: only.text.replace(pattern, () => replace) }
  }
  throw new Error(`stale: its text is neither in ${file} nor elsewhere`)
}

function isInFunction(text: string, at: number): boolean {
  const definitions = text.matchAll(/create (?:or replace )?function .*?(\$\w*\$).*?\1/gs)
  return [...definitions].some(({ index, 0: whole }) => index <= at && at < index + whole.length)
}

/** Matches the same words and signs with any white space, and with or without a comma before a closing bracket. */
function inAnyLayout(find: string): RegExp {
  const tokens = find.replaceAll(/,(?=\s*[)\]}])/g, '').match(/\w+|\S/g) ?? []
  const pattern = tokens.map((token, index) => {
    const previous = tokens[index - 1]
    if (previous === undefined) return RegExp.escape(token)
    if (')]}'.includes(token)) return `\\s*(?:,\\s*)?${RegExp.escape(token)}`
    return (WORD.test(previous) && WORD.test(token) ? '\\s+' : '\\s*') + RegExp.escape(token)
  })
  // White space at the ends stays outside the match, so that no line is joined to a comment before it.
  const edge = (token = ''): string => (WORD.test(token) ? '\\b' : '')
  return new RegExp(edge(tokens[0]) + pattern.join('') + edge(tokens.at(-1)), 'g')
}

const WORD = /\w/
