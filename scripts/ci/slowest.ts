import { isReport } from './verdict.ts'

const FILES = 20

/** The test files whose tests took longest, with the npm script that ran each. The time to import a file is not in the reports. */
export function slowestFiles(reports: Readonly<Record<string, unknown>>): readonly string[] {
  return Object.entries(reports)
    .flatMap(([script, report]) =>
      secondsByFile(report).map(({ file, seconds }) => ({ file: `${file} (${script})`, seconds })),
    )
    .sort((one, other) => other.seconds - one.seconds)
    .slice(0, FILES)
    .map(({ file, seconds }) => `${seconds.toFixed(0).padStart(5)} s  ${file}`)
}

function secondsByFile(report: unknown): readonly { readonly file: string; readonly seconds: number }[] {
  return (isReport(report) ? report.testResults : []).map(({ name, startTime = 0, endTime = 0 }) => ({
    file: name.replace(/\S*\/test\//, 'test/'),
    seconds: (endTime - startTime) / 1_000,
  }))
}
