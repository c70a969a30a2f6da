/**
 * Conformance suite of the broker contract. The cases are data, so any test runner can run them.
 *
 * @example
 * for (const each of brokerConformance) {
 *   test(each.name, (context) => each.run(harness, (reason) => context.skip(reason)))
 * }
 *
 * @module
 */

import { reportingSkips } from '../skip.ts'
import type { BrokerCase } from './harness.ts'
import { optionalCases } from './optional.cases.ts'
import { publisherCases } from './publisher.cases.ts'
import { type Claim, Scene } from './scene.ts'
import { sourceCases } from './source.cases.ts'
import { type BrokerTraits, differences, type Traits, withDefaults } from './traits.ts'

export type { BrokerCase, BrokerHarness, BrokerSetup } from './harness.ts'
export type { BrokerTraits } from './traits.ts'

export const brokerClaims: readonly Claim[] = [...publisherCases, ...sourceCases, ...optionalCases]

/**
 * The cases for a broker with these traits, those of the publisher first. If a trait makes a case check less, the name of
 * the case ends with that trait.
 *
 * @throws {TypeError} A trait is unknown.
 */
export function brokerCases(declared: BrokerTraits): readonly BrokerCase[] {
  const traits = withDefaults(declared)
  return brokerClaims.filter(({ when }) => when?.(traits) ?? true).map((claim) => caseOf(claim, traits))
}

/** The cases for a broker that behaves like a queue of RabbitMQ: `brokerCases({})`. */
export const brokerConformance: readonly BrokerCase[] = brokerCases({})

function caseOf(claim: Claim, traits: Traits): BrokerCase {
  const relaxed = differences(traits, claim.relaxedBy ?? [])
  const each: BrokerCase = {
    name: relaxed.length === 0 ? claim.name : `${claim.name} [${relaxed.join('; ')}]`,
    needs: claim.needs,
    async run(harness) {
      const scene = new Scene(await harness.open(), traits)
      try {
        await claim.run(scene)
      } finally {
        await scene.close()
      }
    },
  }
  return { ...each, run: reportingSkips(each) }
}
