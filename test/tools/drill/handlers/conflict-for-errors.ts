import type { DrillFile } from '../../../../tools/drill/file/format.ts'
import { conflicting } from './conflict.ts'

const file: DrillFile = { ...conflicting('/orders', [409, 'there is such an order']), sameResponse: false }

export default file
