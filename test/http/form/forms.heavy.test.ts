/** The table of forms on the other frameworks. */

import { registerTable } from '../flows/scenario-table.ts'
import { forms } from './forms.cases.ts'

registerTable(forms, 'heavy')
