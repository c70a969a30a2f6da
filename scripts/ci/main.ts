/**
 * `[--report=SCRIPT]... [SCRIPT]...`: prints the result of CI, as `N passed, N failed` in the last line. `--report` names
 * an npm script that ran tests; the other arguments are the scripts that failed.
 */
import { parseArgs } from 'node:util'
import { slowestFiles } from './slowest.ts'
import { readReport, verdict } from './verdict.ts'

const { values, positionals } = parseArgs({
  options: { report: { type: 'string', multiple: true, default: [] } },
  allowPositionals: true,
})
const reports = values.report.map((script) => [script, readReport(`.tmp/${script.replace(':', '-')}.json`)] as const)
console.log(['The slowest test files:', ...slowestFiles(Object.fromEntries(reports)), ''].join('\n'))
const { lines, ok } = verdict(Object.fromEntries(reports), positionals)
for (const line of lines) console.log(line)
process.exitCode = ok ? 0 : 1
