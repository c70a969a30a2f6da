/** `npm run mutants:names -- REPORT...`: checks that each mutant names a test of these JSON reports of Vitest. */
import { readFileSync } from 'node:fs'
import type { Report } from '../ci/verdict.ts'
import { mutants as all } from './all.ts'
import { withoutTest } from './unnamed.ts'

/** CI does not run release tests. `npm run mutants` fails if one of those is gone. */
const mutants = all.filter(({ test }) => !test.file.endsWith('.release.test.ts'))
const reports = process.argv.slice(2).map((path) => JSON.parse(readFileSync(path, 'utf8')) as Report)
const lost = withoutTest(mutants, reports)
for (const { id, test } of lost) console.log(`${id}: no test of ${test.file} has "${test.name}" in its name`)
console.log(`mutants: ${mutants.length - lost.length}/${mutants.length} name a test`)
if (lost.length > 0) process.exitCode = 1
