import { pglite } from 'effectively-once/pglite'
import { fakeProvider } from 'effectively-once/testing'
import { resendMailer } from './resend.js'
import { openApp } from './welcome.js'

// A local server in place of Resend. For real mail: resendMailer(process.env.RESEND_API_KEY),
// or smtpMailer(process.env.SMTP_URL) from smtp.js.
await using mailService = await fakeProvider()
const mailer = resendMailer('re_test', mailService.url)

// An embedded database. A server:
// new pg.Pool({ connectionString: process.env.DATABASE_URL, connectionTimeoutMillis: 10_000 })
const pool = pglite('./data')
const { once, welcome } = openApp(pool, mailer)

// #region run
await once.migrate() // creates the tables for the jobs
const worker = await once.work() // runs the jobs

const user = { id: '0b7e6c0e-5d0a-4c57-9f1e-3a2b8d4c6f10', email: 'user@example.com' }
console.log(await welcome.add(user)) // started
console.log(await welcome.add(user)) // exists
// #endregion

await worker.drain() // waits until no job is due
for (const { body, key } of mailService.effects()) console.log('mail to', body.to, 'key', key)
await once.close()
await pool.end()
