/** A "process once" row is deleted after an error, to allow a retry: if only the answer was lost, the work is done twice. */
import { defineDrill } from 'effectively-once/testing'
import { poolOf } from './plumbing.ts'

export default defineDrill({
  setUp: `create table locks (name text primary key);
    create table wallets (id text primary key, cents int not null);
    insert into wallets values ('anna', 0)`,
  start({ databaseUrl }) {
    const pool = poolOf(databaseUrl)
    async function processOnce(name: string, work: () => Promise<unknown>): Promise<void> {
      const { rowCount } = await pool.query('insert into locks (name) values ($1) on conflict do nothing', [name])
      if (rowCount === 0) return
      try {
        await work()
      } catch (error) {
        await pool.query('delete from locks where name = $1', [name])
        throw error
      }
    }
    return ({ id, wallet, cents }: { id: string; wallet: string; cents: number }) =>
      processOnce(id, () => pool.query('update wallets set cents = cents + $2 where id = $1', [wallet, cents]))
  },
  deliver: { job: { id: 'cashback-1', wallet: 'anna', cents: 4200 } },
  effects: 'select cents / 4200 from wallets',
})
