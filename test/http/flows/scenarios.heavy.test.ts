/** The scenarios that the quick run leaves out: every case on every framework and store. */
import { registerTable } from './scenario-table.ts'
import { routes } from './scenarios.cases.ts'

registerTable(routes, 'heavy')
