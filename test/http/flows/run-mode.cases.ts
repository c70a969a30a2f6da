/**
 * Routes of mode `run`, as one table: every case runs on every adapter, over real sockets, on memory and on PostgreSQL.
 * Cases that do not depend on the mode are in ./scenarios.cases.ts.
 */

import { endingScenarios } from './run-mode/endings.cases.ts'
import { finishScenarios } from './run-mode/finish.cases.ts'
import { busyScenarios } from './run-mode/in-progress.cases.ts'
import { requestScenarios } from './run-mode/requests.cases.ts'
import { unknownScenarios } from './run-mode/unknown.cases.ts'
import type { ScenarioTable } from './scenario-table.ts'

export const runRoutes: ScenarioTable = {
  name: 'routes of mode run',
  cases: [...endingScenarios, ...unknownScenarios, ...busyScenarios, ...requestScenarios, ...finishScenarios],
  ofFrameworks: [...endingScenarios, ...finishScenarios],
  gates: [undefined],
}
