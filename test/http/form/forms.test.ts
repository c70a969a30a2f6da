/** The table of forms on `node`. */

import { registerTable } from '../flows/scenario-table.ts'
import { forms } from './forms.cases.ts'

registerTable(forms, 'quick')
