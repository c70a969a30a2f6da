/** The scenario table: all of it on `node`, and on the other frameworks the cases that depend on them. */
import { registerTable } from './scenario-table.ts'
import { routes } from './scenarios.cases.ts'

registerTable(routes, 'quick')
