/** A job that never ends, in a drill that waits long and reports when it has started. */
import type { DrillFile } from '../../../../tools/drill/file/format.ts'

const file: DrillFile = {
  setUp: async () => console.log('set up'),
  start: () => () => new Promise(() => {}),
  effects: 'select 0',
  settleMs: 60_000,
}

export default file
