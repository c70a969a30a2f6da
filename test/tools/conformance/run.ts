import { describe, test } from 'vitest'
import { type Capabilities, type ConformanceCase, skipReason } from '../../../tools/conformance/case.ts'

/**
 * Runs a suite on each harness. A case that needs a capability that a harness cannot have by its nature is not registered, and the
 * reason is printed: nothing that could run is ever skipped.
 */
export function runConformance<H extends Capabilities>(
  cases: readonly ConformanceCase<H>[],
  harnesses: Readonly<Record<string, H>>,
): void {
  for (const [name, harness] of Object.entries(harnesses)) {
    describe(name, () => {
      for (const one of cases) {
        const reason = skipReason(one, harness)
        if (reason === undefined) test(one.name, () => one.run(harness))
        else console.log(`not applicable to ${name}: "${one.name}": ${reason}`)
      }
    })
  }
}
