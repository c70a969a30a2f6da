/** Checks that docs/reference/options.md matches the docstrings; `--write` writes it. */
import { readFileSync, writeFileSync } from 'node:fs'
import { optionsDoc } from './options-doc.ts'

const PAGE = 'docs/reference/options.md'
const text = optionsDoc()
if (process.argv.includes('--write')) writeFileSync(PAGE, text)
if (readFileSync(PAGE, 'utf8') === text) {
  console.log(`${PAGE} is up to date`)
} else {
  console.error(`${PAGE} and the docstrings in src differ: run \`npm run docs:options\``)
  process.exitCode = 1
}
