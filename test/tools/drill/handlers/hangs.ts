/** A job that never ends. */
import type { DrillFile } from '../../../../tools/drill/file/format.ts'

const file: DrillFile = {
  start: () => () => new Promise(() => {}),
  effects: 'select 0',
  settleMs: 500,
}

export default file
