/**
 * The contract of a guarded route, as one table: every case runs on every adapter, over real sockets, on memory and on
 * PostgreSQL.
 */
import type { ScenarioTable } from './scenario-table.ts'
import { answerScenarios } from './scenarios/answers.cases.ts'
import { connectionScenarios } from './scenarios/connections.cases.ts'
import { fateScenarios } from './scenarios/fates.cases.ts'
import { busyScenarios } from './scenarios/in-progress.cases.ts'
import { keyScenarios } from './scenarios/keys.cases.ts'
import { retentionScenarios } from './scenarios/retention.cases.ts'

export const routes: ScenarioTable = {
  name: 'routes',
  cases: [
    ...answerScenarios,
    ...keyScenarios,
    ...busyScenarios,
    ...fateScenarios,
    ...retentionScenarios,
    ...connectionScenarios,
  ],
  ofFrameworks: [...answerScenarios, ...connectionScenarios],
  gates: [undefined, 'first-statement'],
}
