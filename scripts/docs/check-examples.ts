/**
 * Checks that pages show the present text of the files in examples/ (`--write` puts it there), and type-checks the
 * blocks that no file holds and the examples in docstrings against the built package.
 */
import { readFileSync, writeFileSync } from 'node:fs'
import { writeDocstringExamples } from './docstrings.ts'
import { exampleFiles, writeExamples } from './examples.ts'
import { withExtracts } from './extracts.ts'
import { typeErrors } from './type-errors.ts'

const stale = exampleFiles().filter((path) => {
  const page = readFileSync(path, 'utf8')
  const present = withExtracts(page)
  if (present !== page && process.argv.includes('--write')) writeFileSync(path, present)
  return present !== page
})

if (process.argv.includes('--write')) {
  console.log(stale.length === 0 ? 'every page was up to date' : `written: ${stale.join(', ')}`)
} else {
  const examples = [...writeExamples('.tmp/examples-types'), ...writeDocstringExamples('.tmp/docstring-types')]
  const problems = [
    ...stale.map((path) => `${path}: its code differs from the files in examples/; run npm run docs:examples`),
    ...typeErrors(examples),
  ]
  for (const problem of problems) console.error(problem)
  if (problems.length > 0) process.exitCode = 1
  else console.log(`pages show the present files; ${examples.length} other examples type-check`)
}
