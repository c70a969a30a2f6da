/** A job whose end nobody sees, and which takes its time; says when the drill has come to it. */
import type { DrillFile } from '../../../src/tools/drill/file/format.ts'

const file: DrillFile = {
  setUp: async () => console.log('set up'),
  start: () => () => new Promise(() => {}),
  effects: 'select 0',
  settleMs: 60_000,
}

export default file
