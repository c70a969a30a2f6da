/**
 * A webhook route for Stripe in a process of its own. It dies at the moment that the header `x-die` names: `before` or `after`
 * the handler's write, or `committed`, before the response is sent.
 *
 * Environment: DATABASE_URL.
 */
import http from 'node:http'
import type { AddressInfo } from 'node:net'
import pg from 'pg'
import { webhook } from '../../../src/adapters/frameworks/node/index.ts'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { stripe } from '../../../src/adapters/webhooks/index.ts'
import { createOnce } from '../../../src/index.ts'
import { SECRET } from '../http/signers.ts'

const once = createOnce({ store: postgres(new pg.Pool({ connectionString: process.env['DATABASE_URL'], max: 5 })) })
const die = () => process.kill(process.pid, 'SIGKILL') as never

const route = webhook(once, { from: stripe({ secrets: SECRET }) }, async ({ id, headers }, { tx }) => {
  if (headers['x-die'] === 'before') die()
  await tx.query('insert into orders (ref) values ($1)', [id])
  if (headers['x-die'] === 'after') die()
})

const server = http.createServer((request, response) => {
  if (request.headers['x-die'] === 'committed') response.end = die
  route(request, response)
})
server.listen(0, '127.0.0.1', () => process.stdout.write(`${(server.address() as AddressInfo).port}\n`))
// The parent has gone.
process.stdin.resume().on('end', () => process.exit(0))
