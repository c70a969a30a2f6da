/**
 * `npx tsx scripts/docs/freeze-examples.ts`: keeps the programs of README.md, docs and examples as they are in this commit.
 *
 * They go to `test/released/COMMIT`, where `npm run check` compiles and test/released.test.ts runs them in every later
 * version. Run it at each release, on the released commit.
 */
import { execFileSync } from 'node:child_process'
import { copyFileSync, mkdirSync, readdirSync, renameSync, rmSync } from 'node:fs'
import { basename, join } from 'node:path'
import { writeExamples } from './examples.ts'

const commit = execFileSync('git', ['rev-parse', '--short=7', 'HEAD'], { encoding: 'utf8' }).trim()
const folder = join('test/released', commit)
const written = '.tmp/frozen-examples'

rmSync(folder, { recursive: true, force: true })
for (const part of ['run', 'types', 'examples']) mkdirSync(join(folder, part), { recursive: true })
const programs = writeExamples(written)
for (const { file } of programs) renameSync(file, join(folder, 'types', basename(file)))
for (const [source, target] of [
  ['examples', 'run'],
  ['examples/frameworks', 'examples'],
] as const) {
  for (const name of readdirSync(source).filter((file) => /\.(mjs|ts)$/.test(file))) {
    copyFileSync(join(source, name), join(folder, target, name))
  }
}
console.log(`${folder}: ${programs.length} programs of documents, and the examples`)
