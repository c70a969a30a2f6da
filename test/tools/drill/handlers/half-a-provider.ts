/** A provider without `stop`. */
import type { DrillFile } from '../../../../tools/drill/file/format.ts'

const file: DrillFile = {
  provider: () => JSON.parse('{ "url": "http://127.0.0.1:9" }'),
  start: () => () => {},
  effects: 'select 1',
}

export default file
