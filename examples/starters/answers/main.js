import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { serve } from '@hono/node-server'
import { serveStatic } from '@hono/node-server/serve-static'
import { pglite } from 'effectively-once/pglite'
import { openApp, TABLES } from './answers.js'
import { modelAt } from './model.js'
import { standIn } from './stand-in.js'

// Two local servers in place of providers. For a real one: modelAt({ baseURL, apiKey, model }).
const modelOf = ({ url }) => modelAt({ baseURL: url, apiKey: 'none', model: 'stand-in' })
const models = {
  first: modelOf(await standIn('first', { wordMs: 80, breaksAt: 'break' })),
  second: modelOf(await standIn('second', { wordMs: 80 })),
}

// An embedded database. A server:
// new pg.Pool({ connectionString: process.env.DATABASE_URL, connectionTimeoutMillis: 10_000 })
const pool = pglite('./data')
const { once, app } = openApp(pool, models)
await once.migrate()
await pool.query(TABLES)
await once.work()

// The client's files run in a browser as they are. With a bundler, import it by its name.
const client = fileURLToPath(new URL('.', import.meta.resolve('effectively-once/client')))
const withoutPrefix = (path) => path.slice('/client'.length)
app.get('/client/*', serveStatic({ root: client, rewriteRequestPath: withoutPrefix }))
app.get('/*', serveStatic({ root: join(import.meta.dirname, 'public') }))

const port = Number(process.env.PORT ?? 3000)
serve({ fetch: app.fetch, port, hostname: '127.0.0.1' }, () => {
  console.log(`http://127.0.0.1:${port}/`)
})
