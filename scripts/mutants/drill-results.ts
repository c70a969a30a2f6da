/** Mutants of the result of a drill: a drill that is cut short must look neither failed nor whole. */
import { inFile, type Mutant } from './mutant.ts'

export const drillResultMutants: readonly Mutant[] = [
  ...inFile('tools/drill/run/collect-results.ts', {
    'interrupted-drill-keeps-late-verdicts': [
      'add(results: readonly WindowResult[]): void { if (this.ended.aborted) return',
      'add(results: readonly WindowResult[]): void {',
      'test/tools/drill/outcome.test.ts',
      'arrive after an interruption are dropped',
    ],
  }),
  ...inFile('tools/drill/report/certificate.ts', {
    'partial-drill-is-certified': [
      'passed: result.passed && complete,',
      'passed: result.passed,',
      'test/tools/drill/outcome.test.ts',
      'does not look like that of a whole one',
    ],
  }),
]
