/**
 * The cases that every outbox store must pass.
 *
 * @module
 */

import { outboxLaneCases } from './outbox-lane.cases.ts'
import { outboxParkedCases } from './outbox-parked.cases.ts'
import { outboxRowCases } from './outbox-row.cases.ts'
import { type StoreCase, suite } from './suite.ts'

const cases: readonly StoreCase[] = [...outboxLaneCases, ...outboxRowCases, ...outboxParkedCases]

/** A store's conformance cases for the outbox. */
export const outboxCases: readonly StoreCase[] = suite(['outbox'], cases)
