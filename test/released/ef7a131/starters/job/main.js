import { pglite } from 'effectively-once/pglite'
import { openApp } from './welcome.js'

/** In place of your mail service. Send it the key, so that it can drop a repeat. */
async function sendMail(mail, { idempotencyKey }) {
  console.log(`mail to ${mail.to}, with the key ${idempotencyKey}`)
}

// An embedded database. A server: new pg.Pool({ connectionString: process.env.DATABASE_URL })
const pool = pglite('./data')
const { once, welcome } = openApp(pool, sendMail)

// #region run
await once.migrate() // creates the tables for the jobs
const worker = await once.work() // runs the jobs

const user = { id: 7, email: 'user@example.com' }
console.log(await welcome.add(user)) // started
console.log(await welcome.add(user)) // exists
// #endregion

await worker.drain() // waits until no job is due
await once.close()
await pool.end()
