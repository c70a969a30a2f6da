/**
 * The files of examples/ as the last release had them, after the upgrade steps. They are read from the history of git, and
 * written into folders of `test/released/COMMIT` that git ignores:
 *
 * - `run`: the programs of examples/snippets. `examples`: those of examples/frameworks.
 * - `starters`, `drills`: the starters, and the drills of the checkout.
 * - `projects`: the rest of examples/ without the zoo. `test`: the files of test/ that these import.
 */
import { execFileSync, spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { dirname } from 'node:path'
import { UPGRADE_STEPS } from '../../released/upgrade-steps.ts'
import { PREVIOUS } from '../released-code.ts'

export const FROZEN: string = `test/released/${PREVIOUS}`

export const NEEDS_HISTORY =
  'the examples of the last release need a clone with the whole history (git fetch --unshallow)'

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
  for (const [place, bytes] of upgraded(releasedExamples())) write(`${FROZEN}/${place}`, bytes)
  return true
}

function hasHistory(): boolean {
  return spawnSync('git', ['cat-file', '-e', `${PREVIOUS}^{commit}`]).status === 0
}

/** The contents by their path below `test/released/COMMIT`. */
function releasedExamples(): ReadonlyMap<string, Buffer> {
  const paths = git(['ls-tree', '-rz', '--full-tree', '--name-only', `${PREVIOUS}:examples`])
    .toString()
    .split('\0')
  const files = new Map<string, Buffer>()
  for (const [path, bytes] of readAll(`${PREVIOUS}:examples/`, paths.slice(0, -1))) {
    const place = placeOf(path)
    if (place !== undefined) files.set(place, bytes)
  }
  const imported = [...files.values()].flatMap((bytes) => bytes.toString().match(IMPORT_FROM_TEST) ?? [])
  return new Map([...files, ...readAll(`${PREVIOUS}:`, imported)])
}

function upgraded(released: ReadonlyMap<string, Buffer>): ReadonlyMap<string, Buffer> {
  const files = new Map(released)
  for (const [file, from, to] of UPGRADE_STEPS.flatMap(({ edits = [] }) => edits)) {
    const parts = files.get(file)?.toString().split(from) ?? []
    if (parts.length !== 2) throw new Error(`an upgrade step needs ${from} exactly once in ${file}`)
    files.set(file, Buffer.from(parts.join(to)))
  }
  return files
}

function placeOf(path: string): string | undefined {
  if (LEFT_OUT.test(path)) return undefined
  const program = /^snippets\/([^/]+\.(?:mjs|ts))$/.exec(path)?.[1]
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
