/** A correct job that ends its process at the first try, in the way that the delivery names. */
import pg from 'pg'
import type { DrillFile } from '../../../../tools/drill/file/format.ts'

const fail = (message: string) => (): never => {
  throw new Error(message)
}

const WAYS: Readonly<Record<string, () => unknown>> = {
  error: () => setImmediate(fail('thrown in a timer\nsecond line')),
  rejection: () => void Promise.reject(new Error('not awaited')),
  exit: () => process.exit(0),
  logged: () => {
    process.on('uncaughtException', () => process.exit(3))
    setImmediate(fail('only logged'))
  },
  killed: () => process.kill(process.pid, 'SIGKILL'),
}

const file: DrillFile = {
  setUp: 'create table tried (way text primary key); create table done (way text primary key)',
  start({ databaseUrl }) {
    const pool = new pg.Pool({ connectionString: databaseUrl })
    return async (way: string): Promise<void> => {
      const { rowCount } = await pool.query('insert into tried values ($1) on conflict do nothing', [way])
      if (rowCount === 1) await new Promise(() => WAYS[way]?.())
      await pool.query('insert into done values ($1) on conflict do nothing', [way])
    }
  },
  deliver: Object.keys(WAYS).map((job) => ({ job })),
  effects: 'select count(*) from done',
}

export default file
