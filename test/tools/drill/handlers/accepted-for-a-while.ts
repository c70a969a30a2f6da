import type { DrillFile } from '../../../../tools/drill/file/format.ts'
import { accepting } from './accepted-for-ever.ts'

const file: DrillFile = accepting(true)

export default file
