/**
 * The files of examples/ as each release had them. They are read from the history of git, and written into folders of
 * `test/released/COMMIT` that git ignores:
 *
 * - `run`: the programs of examples/snippets. `examples`: those of examples/frameworks.
 * - `starters`, `drills`: the starters, and the drills of the checkout.
 * - `projects`: the rest of examples/ without the zoo. `test`: the files of test/ that these import.
 */
import { execFileSync, spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, readdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { dirname } from 'node:path'

export const RELEASES: readonly string[] = readdirSync('test/released').filter((name) => /^[0-9a-f]{7}$/.test(name))

export const NEEDS_HISTORY =
  'the examples of earlier releases need a clone with the whole history (git fetch --unshallow)'

/** Its examples/ had only the frameworks. Its `run` was extracted from pages, so git tracks that folder. */
const FIRST_RELEASE = '5e9edd9'
const LEFT_OUT = /^zoo\/|\.md$|^starters\/.*\/package\.json$/
const IMPORT_FROM_TEST = /(?<= from '(?:\.\.\/)+)test\/[^']+/g
const OUTPUT_BYTES_MAX = 64 * 1024 * 1024

/**
 * Writes the files that are missing or changed. Returns false without the history, as in a shallow clone or a source archive.
 *
 * @throws In CI, if the history is missing.
 */
export function restoreExamples(): boolean {
  if (!hasHistory()) {
    if (process.env['CI'] === 'true') throw new Error(NEEDS_HISTORY)
    return false
  }
  for (const commit of RELEASES) {
    for (const [place, bytes] of examplesAt(commit)) write(`test/released/${commit}/${place}`, bytes)
  }
  return true
}

export function hasHistory(): boolean {
  return RELEASES.every((commit) => spawnSync('git', ['cat-file', '-e', `${commit}^{commit}`]).status === 0)
}

/** The contents by their path below `test/released/COMMIT`. */
export function examplesAt(commit: string): ReadonlyMap<string, Buffer> {
  const paths = git(['ls-tree', '-rz', '--full-tree', '--name-only', `${commit}:examples`])
    .toString()
    .split('\0')
  const files = new Map<string, Buffer>()
  for (const [path, bytes] of readAll(`${commit}:examples/`, paths.slice(0, -1))) {
    const place = placeOf(commit, path)
    if (place !== undefined) files.set(place, bytes)
  }
  const imported = [...files.values()].flatMap((bytes) => bytes.toString().match(IMPORT_FROM_TEST) ?? [])
  return new Map([...files, ...readAll(`${commit}:`, imported)])
}

function placeOf(commit: string, path: string): string | undefined {
  if (LEFT_OUT.test(path)) return undefined
  // Before 0.5.0 the snippets were at the top of examples/.
  const program = /^(?:snippets\/)?([^/]+\.(?:mjs|ts))$/.exec(path)?.[1]
  if (commit === FIRST_RELEASE) return program === undefined ? undefined : `examples/${program}`
  if (program !== undefined) return `run/${program}`
  if (path.startsWith('frameworks/')) return path.replace('frameworks', 'examples')
  // Vitest would collect a file with the ending .test.ts, but these are written for node:test.
  const renamed = path.replace(/\.test\.ts$/, '.suite.ts')
  // Snippets and drills import from the checkout.
  return /^(starters|drills\/checkout)\//.test(path) ? renamed : `projects/${renamed}`
}

/** One process reads all files. It prints the size of each in a line, then its bytes and a line break. */
function* readAll(prefix: string, paths: readonly string[]): Generator<[string, Buffer]> {
  let rest = git(['cat-file', '--batch=%(objectsize)'], paths.map((path) => `${prefix}${path}\n`).join(''))
  for (const path of paths) {
    const start = rest.indexOf('\n') + 1
    const end = start + Number(rest.toString('utf8', 0, start))
    if (Number.isNaN(end)) throw new Error(`git has no file ${prefix}${path}`)
    yield [path, rest.subarray(start, end)]
    rest = rest.subarray(end + 1)
  }
}

/** Test files and checks restore at the same time, so a file appears whole or not at all. */
function write(path: string, bytes: Buffer): void {
  if (existsSync(path) && readFileSync(path).equals(bytes)) return
  const draft = `.tmp/restored-${process.pid}`
  for (const file of [draft, path]) mkdirSync(dirname(file), { recursive: true })
  writeFileSync(draft, bytes)
  renameSync(draft, path)
}

function git(words: readonly string[], input = ''): Buffer {
  return execFileSync('git', words, { input, maxBuffer: OUTPUT_BYTES_MAX })
}
