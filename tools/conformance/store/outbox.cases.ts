/**
 * The cases that every outbox store must pass.
 *
 * @module
 */

import { outboxLaneCases } from './outbox-lane.cases.ts'
import { outboxParkedCases } from './outbox-parked.cases.ts'
import { outboxRowCases } from './outbox-row.cases.ts'
import { requiring, type StoreCase } from './partial-harness.ts'

const cases: readonly StoreCase[] = [...outboxLaneCases, ...outboxRowCases, ...outboxParkedCases]

export const outboxCases: readonly StoreCase[] = requiring(['outbox'], cases)
