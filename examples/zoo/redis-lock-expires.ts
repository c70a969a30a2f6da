/** A lock in Redis expires while its holder works, and PostgreSQL knows nothing of it: two workers redeem one voucher. */
import { defineDrill } from 'effectively-once/testing'
import { poolOf, transaction } from './plumbing.ts'
import { redisOf, withLock } from './redis.ts'

export default defineDrill({
  setUp: `create table vouchers (code text primary key, cents int not null, redeemed boolean not null);
    create table credits (wallet text not null, cents int not null);
    insert into vouchers values ('WINTER', 4200, false)`,
  redis: true,
  start({ databaseUrl, redisUrl }) {
    const pool = poolOf(databaseUrl)
    const redis = redisOf(redisUrl)
    return ({ code, wallet }: { code: string; wallet: string }) =>
      withLock(redis, `voucher:${code}`, () =>
        transaction(pool, async (client) => {
          const { rows } = await client.query('select cents from vouchers where code = $1 and not redeemed', [code])
          if (rows.length === 0) return
          await client.query('insert into credits (wallet, cents) values ($1, $2)', [wallet, rows[0].cents])
          await client.query('update vouchers set redeemed = true where code = $1', [code])
        }),
      )
  },
  deliver: { job: { code: 'WINTER', wallet: 'anna' } },
  effects: 'select count(*) from credits',
})
