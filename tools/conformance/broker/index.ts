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
import { publisherCases } from './publisher.cases.ts'
import { sourceCases } from './source.cases.ts'

export type { BrokerCase, BrokerHarness, BrokerSetup } from './harness.ts'

/** All cases, those of the publisher first. */
export const brokerConformance: readonly BrokerCase[] = [...publisherCases, ...sourceCases]
