import { isReport, type Report } from '../ci/verdict.ts'

/** One report for the runs of a part. A file that no run has reported counts as failed, so it cannot drop out unnoticed. */
export function joined(reports: readonly unknown[], files: readonly string[]): Report {
  const results = reports.filter(isReport).flatMap(({ testResults }) => testResults)
  const missing = files
    .filter((file) => !results.some(({ name }) => name.endsWith(`/${file}`)))
    .map((name) => ({ name, status: 'failed', message: 'has no result', assertionResults: [] }))
  return { testResults: [...results, ...missing] }
}
