/** The database that holds the voucher decides, in the statement that redeems it. The lock in Redis is not needed. */
import { defineDrill } from 'effectively-once/testing'
import { poolOf, transaction } from './plumbing.ts'

export default defineDrill({
  setUp: `create table vouchers (code text primary key, cents int not null, redeemed boolean not null);
    create table credits (wallet text not null, cents int not null);
    insert into vouchers values ('WINTER', 4200, false)`,
  start({ databaseUrl }) {
    const pool = poolOf(databaseUrl)
    return ({ code, wallet }: { code: string; wallet: string }) =>
      transaction(pool, async (client) => {
        const redeem = 'update vouchers set redeemed = true where code = $1 and not redeemed returning cents'
        const { rows } = await client.query(redeem, [code])
        if (rows.length === 0) return
        await client.query('insert into credits (wallet, cents) values ($1, $2)', [wallet, rows[0].cents])
      })
  },
  deliver: { job: { code: 'WINTER', wallet: 'anna' } },
  effects: 'select count(*) from credits',
})
