/** The cases of mode `run` that the quick run leaves out: every case on every framework and store. */

import { runRoutes } from './run-mode.cases.ts'
import { registerTable } from './scenario-table.ts'

registerTable(runRoutes, 'heavy')
