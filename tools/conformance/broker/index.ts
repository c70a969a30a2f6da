/**
 * Conformance suite of the broker contract. The cases are data, so any test runner can run them.
 *
 * @example
 * for (const each of brokerConformance) {
 *   const lack = each.needs === undefined ? undefined : harness.lacks(each.needs)
 *   test.skipIf(lack !== undefined)(each.name, () => each.run(harness))
 * }
 *
 * @module
 */

import type { BrokerCase } from './harness.ts'
import { optionalCases } from './optional.cases.ts'
import { publisherCases } from './publisher.cases.ts'
import { Scene } from './scene.ts'
import { sourceCases } from './source.cases.ts'
import { type BrokerTraits, withDefaults } from './traits.ts'

export type { BrokerCase, BrokerHarness, BrokerSetup } from './harness.ts'
export type { BrokerTraits } from './traits.ts'

/**
 * The cases for a broker with these traits, those of the publisher first.
 *
 * @throws {TypeError} A trait is unknown.
 */
export function brokerCases(declared: BrokerTraits): readonly BrokerCase[] {
  const traits = withDefaults(declared)
  return [...publisherCases, ...sourceCases, ...optionalCases]
    .filter(({ when }) => when?.(traits) ?? true)
    .map((claim) => ({
      name: claim.name,
      needs: claim.needs,
      async run(harness) {
        const scene = new Scene(await harness.open(), traits)
        try {
          await claim.run(scene)
        } finally {
          await scene.close()
        }
      },
    }))
}

/** The cases for a broker that behaves like a queue of RabbitMQ: `brokerCases({})`. */
export const brokerConformance: readonly BrokerCase[] = brokerCases({})
