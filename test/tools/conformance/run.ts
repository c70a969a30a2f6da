import { describe, expect, test } from 'vitest'
import { type BrokerCase, brokerClaims } from '../../../tools/conformance/broker/index.ts'
import type { ConformanceCase } from '../../../tools/conformance/case.ts'
import { pinnedSkips, skipOf } from './skips.ts'

/**
 * Runs a suite on each harness. A case fails if it is skipped and not pinned, or pinned and not skipped for that reason.
 *
 * @param lists - Files in ./skips. Default: the name of the harness, up to its first comma.
 */
export function runConformance<H>(
  cases: readonly ConformanceCase<H>[],
  harnesses: Readonly<Record<string, H>>,
  lists?: readonly string[],
): void {
  for (const [name, harness] of Object.entries(harnesses)) {
    const files = lists ?? name.split(',', 1)
    const pinned = pinnedSkips(files)
    describe(name, () => {
      for (const one of cases) {
        test(pinned.has(one.name) ? `skips "${one.name}"` : one.name, async () => {
          const reason = await skipOf(one, harness)
          const hint = `${reason ?? 'the case passes'} (pinned in test/tools/conformance/skips: ${files.join(', ')})`
          expect(reason, hint).toBe(pinned.get(one.name))
        })
      }
    })
  }
}

/** Adds a skip for each claim that the broker's traits leave out or relax, so that these are pinned too. */
export function withLeftOut(cases: readonly BrokerCase[]): readonly BrokerCase[] {
  const missing = brokerClaims.filter((claim) => cases.every(({ name }) => name !== claim.name))
  const skipped = missing.map(({ name }): BrokerCase => {
    const traits = cases.find((one) => one.name.startsWith(`${name} [`))?.name.slice(name.length + 1)
    const reason = traits === undefined ? 'left out by the traits' : `replaced by its variant ${traits}`
    return { name, run: async (_harness, onSkip) => onSkip?.(reason) }
  })
  return [...cases, ...skipped]
}
