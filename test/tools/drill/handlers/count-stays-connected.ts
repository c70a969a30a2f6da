/** A drill file whose count leaves its connection open, without a listener for errors. */
import pg from 'pg'
import type { DrillFile } from '../../../../tools/drill/file/format.ts'

const file: DrillFile = {
  start: () => () => {},
  async effects({ databaseUrl }) {
    await new pg.Client(databaseUrl).connect()
    return 1
  },
}

export default file
