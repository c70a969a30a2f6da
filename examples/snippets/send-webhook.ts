/** A merchant gets a signed webhook, although its endpoint first answers with a redirect. */
import { createOnce } from 'effectively-once'
import { webhook } from 'effectively-once/express'
import { pglite } from 'effectively-once/pglite'
import { postgres } from 'effectively-once/postgres'
import { signedPost, standardWebhooks } from 'effectively-once/webhooks'
import express from 'express'

const pool = pglite() // a server: new pg.Pool({ connectionString: process.env.DATABASE_URL })
const once = createOnce({ store: postgres(pool) })
await once.migrate()

const port = Number(process.env.PORT ?? 3000)
const secret = `whsec_${btoa('the secret of this example')}`
/** Stands for your table of merchants. */
const endpointOf = async (merchant: string) => ({
  url: `http://127.0.0.1:${port}/${merchant}`,
  secret,
})

type Notice = { merchant: string; id: string; type: string }

// #region send
const notice = once.define('merchant.notify', {
  scope: (event: Notice) => event.merchant,
  key: (event: Notice) => event.id,
  limit: { perScope: 2 }, // merchants take turns
  concurrency: 5, // half of a worker's slots stay free for other kinds
  async handler(op, event) {
    const { url, secret } = await endpointOf(event.merchant) // a retry reads a corrected URL
    const signer = standardWebhooks({ secrets: secret })
    await op.effect('post', signedPost(signer, url, event))
  },
})
// #endregion

let posts = 0
const app = express()
app.use((_req, res, next) => (++posts === 1 ? res.redirect('/maintenance') : next()))
const server = app.listen(port, '127.0.0.1')
await new Promise((resolve) => server.once('listening', resolve))
const received = new Promise((resolve) => {
  const from = standardWebhooks({ secrets: secret })
  app.all(
    '/acme',
    webhook(once, { from, writes: 'none' }, ({ type }) => resolve(type)),
  )
})

await once.work()
await notice.add({ merchant: 'acme', id: 'sold-7', type: 'order.sold' })
console.log(await received, 'after', posts, 'posts')
await once.close()
server.close()
await pool.end()

// Output:
// order.sold after 2 posts
