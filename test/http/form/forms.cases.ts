/** Forms, and the facts that come with an answer, as a table for every adapter and store. */
import type { ScenarioTable } from '../flows/scenario-table.ts'
import { formScenarios } from '../flows/scenarios/forms.cases.ts'
import { usableScenarios } from '../flows/scenarios/usable.cases.ts'

export const forms: ScenarioTable = {
  name: 'forms and answers',
  cases: [...formScenarios, ...usableScenarios],
  ofFrameworks: [],
  gates: [undefined],
}
