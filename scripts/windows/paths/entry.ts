/** The module that the processes load. It exports the path that WINDOWS_PATH names. */
import type { DrillFile } from '../../../tools/testing/index.ts'
import { paths } from './all.ts'

export { paths }

const path: DrillFile | undefined = paths[process.env['WINDOWS_PATH'] ?? '']
export default path
