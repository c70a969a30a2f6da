import type { DrillFile } from '../../../../tools/drill/file/format.ts'
import { conflicting } from './conflict.ts'

const file: DrillFile = { ...conflicting('/orders', [409, 'try again']), sameResponse: false }

export default file
