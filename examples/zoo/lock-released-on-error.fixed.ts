/** The work runs in the transaction of the row. No code has to guess what an error means: both are committed, or neither. */
import { defineDrill } from 'effectively-once/testing'
import type pg from 'pg'
import { poolOf, transaction } from './plumbing.ts'

export default defineDrill({
  setUp: `create table locks (name text primary key);
    create table wallets (id text primary key, cents int not null);
    insert into wallets values ('anna', 0)`,
  start({ databaseUrl }) {
    const pool = poolOf(databaseUrl)
    function processOnce(name: string, work: (client: pg.PoolClient) => Promise<unknown>): Promise<void> {
      return transaction(pool, async (client) => {
        const { rowCount } = await client.query('insert into locks (name) values ($1) on conflict do nothing', [name])
        if (rowCount === 1) await work(client)
      })
    }
    return ({ id, wallet, cents }: { id: string; wallet: string; cents: number }) =>
      processOnce(id, (client) => client.query('update wallets set cents = cents + $2 where id = $1', [wallet, cents]))
  },
  deliver: { job: { id: 'cashback-1', wallet: 'anna', cents: 4200 } },
  effects: 'select cents / 4200 from wallets',
})
