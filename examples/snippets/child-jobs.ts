/** A monthly run makes one statement for each customer, and counts how they have ended. */
import { createOnce, rejected } from 'effectively-once'
import { pglite } from 'effectively-once/pglite'
import { postgres } from 'effectively-once/postgres'

const pool = pglite() // a server: new pg.Pool({ connectionString: process.env.DATABASE_URL })
const once = createOnce({ store: postgres(pool) })
await once.migrate()

type Account = { month: string; customer: number }
const accountsOf = async (month: string) => [1, 2, 3].map((customer) => ({ month, customer }))
const render = async ({ customer }: Account) =>
  customer === 2 ? rejected({ code: 'CLOSED' }) : 'sent'

// #region fan-out
const statement = once.define('statement', {
  key: ({ month, customer }: Account) => `${month}:${customer}`,
  handler: (_op, account) => render(account),
})

const monthly = once.define('statements.monthly', {
  key: (month: string) => month,
  async handler(op, month) {
    const accounts = await op.memo('accounts', () => accountsOf(month))
    const jobs = await op.startChildren('statements', statement, accounts, { mayStay: true })
    const count = async () =>
      (await statement.outcomes(jobs))?.filter(({ state }) => state === 'succeeded').length
    const sent = await op.waitUntil('done', count, { timeoutMs: { days: 7 } })
    return sent.timedOut ? { isLate: true } : { sent: sent.value }
  },
})
// #endregion

await once.work()
await monthly.add('2026-11')
while ((await monthly.outcomes([monthly.job('2026-11')])) === undefined)
  await new Promise((resolve) => setTimeout(resolve, 100))
console.log(await monthly.outcomes([monthly.job('2026-11')]))
await once.close()
await pool.end()

// Output:
// [ { state: 'succeeded', value: { sent: 2 } } ]
