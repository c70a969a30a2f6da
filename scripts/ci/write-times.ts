/** `npm run ci:times -- [REPORT]`: records the seconds of each heavy test file, by default from the last run of .ci/run. */
import { readFileSync, writeFileSync } from 'node:fs'
import { TIMES_FILE } from './file-times.ts'
import { secondsByFile } from './slowest.ts'

const [, , report = '.tmp/test-heavy.json'] = process.argv
const times = secondsByFile(JSON.parse(readFileSync(report, 'utf8')))
  .toSorted((one, other) => other.seconds - one.seconds)
  .map(({ file, seconds }) => [file, Math.round(seconds)] as const)
if (times.length === 0) throw new Error(`${report} is not a report of Vitest with tests`)
writeFileSync(TIMES_FILE, `${JSON.stringify(Object.fromEntries(times), null, 2)}\n`)
