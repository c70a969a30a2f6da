/** A correct job whose commit is slow in the first run only, so that its lease is renewed while its row is locked. */
import pg from 'pg'
import { postgres } from '../../../../src/adapters/stores/postgres/index.ts'
import { createOnce } from '../../../../src/index.ts'
import type { DrillFile } from '../../../../tools/drill/file/format.ts'

/** The commit waits until the lease has been checked. */
const SLOW_COMMIT = `
  create function wait_for_check() returns trigger language plpgsql as $$ begin
    while not exists (
      select from pg_stat_activity where datname = current_database() and query like '%:job.held */%'
    ) loop perform pg_stat_clear_snapshot(), pg_sleep(0.02); end loop;
    return null;
  end $$;
  create constraint trigger slow after insert on done initially deferred
    for each row when (new.is_slow) execute function wait_for_check()`

let runs = 0

const file: DrillFile = {
  async setUp({ databaseUrl, query }): Promise<void> {
    const pool = new pg.Pool({ connectionString: databaseUrl })
    await createOnce({ store: postgres(pool) }).migrate()
    await pool.end()
    await query('create table done (is_slow boolean)')
    await query(SLOW_COMMIT)
  },
  async provider() {
    runs += 1
    return { url: runs === 1 ? 'slow' : '', stop: async () => {} }
  },
  start({ databaseUrl, providerUrl }): () => unknown {
    const pool = new pg.Pool({ connectionString: databaseUrl })
    const once = createOnce({ store: postgres(pool) })
    const isSlow = providerUrl === 'slow'
    return () =>
      once.run(
        { scope: 'orders', key: 'order-1', payload: {} },
        (op) =>
          op.transaction('book', async ({ tx }) => void (await tx.query('insert into done values ($1)', [isSlow]))),
        { leaseMs: isSlow ? 6_000 : 600_000 },
      )
  },
  effects: 'select count(*) from done',
  settleMs: 200,
}

export default file
