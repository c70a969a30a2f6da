/** The table of mode `run`: all of it on `node`, and on the other frameworks the cases that depend on them. */

import { runRoutes } from './run-mode.cases.ts'
import { registerTable } from './scenario-table.ts'

registerTable(runRoutes, 'quick')
