/** The scenarios that the quick run leaves out: every case on every framework and store. CI takes a fifth. */
import { sized } from '../../support/sized.ts'
import { registerTable } from './scenario-table.ts'
import { routes } from './scenarios.cases.ts'

registerTable(routes, 'heavy', sized(1, 5, 1))
