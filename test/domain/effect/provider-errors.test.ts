/** Printed errors keep a provider's answer out of the log. */

import { once as emitted } from 'node:events'
import type { AddressInfo } from 'node:net'
import { inspect } from 'node:util'
import express from 'express'
import { expect, test } from 'vitest'
import { idempotency, onceOf } from '../../../src/adapters/frameworks/express/index.ts'
import { Suspended } from '../../../src/domain/effect/suspended.ts'
import { refuseFailed } from '../../../src/domain/provider/fetch-response.ts'
import { consoleLines } from '../../support/console-lines.ts'
import { eventually } from '../../support/eventually.ts'
import { send } from '../../support/http/client.ts'
import { hanging } from '../../support/scenes/list.ts'
import { application } from '../../support/scenes/warnings.ts'
import { withWatches } from '../../support/watches.ts'

withWatches()
const logged = consoleLines()

const denied = async () => new Response('sk_secret', { status: 401, headers: { 'set-cookie': 'sk_secret' } })
/** Node.js prints an uncaught error without its custom inspection. */
const printed = (error: unknown) => inspect(error, { depth: 9, customInspect: false }) + JSON.stringify(error)

test('programs can read the answer of a provider, but the console does not print it', async () => {
  const fetched: unknown = await refuseFailed(await denied()).catch((error: unknown) => error)
  const cause = Object.assign(new Error('sk_secret'), { config: { authorization: 'sk_secret' } })
  const suspended = new Suspended('charge', 'processing', 1, 'transient', { cause })
  expect(printed([fetched, suspended])).not.toContain('sk_secret')
  expect(fetched).toHaveProperty('body', 'sk_secret')
  expect(suspended.cause).toBe(cause)
})

test('a failing provider gives one line on Express, and error handlers still get the error', async (t) => {
  const { once, warnings } = application(t)
  const errors: unknown[] = []
  const app = express().set('env', 'production')
  const guard = idempotency(once, { scope: () => 'shop', mode: 'run', onError: (error) => void errors.push(error) })
  app.post('/pay', guard, (request) =>
    onceOf(once, request).op?.effect('charge', { request: null, delivery: 'keyed', call: denied }),
  )
  app.post('/bug', guard, () => Promise.reject(new Error('a bug')))
  app.use((error: unknown, _request: unknown, _response: unknown, next: express.NextFunction) => {
    errors.push(error)
    next(error)
  })
  const server = app.listen(0, '127.0.0.1')
  t.onTestFinished(() => void server.close())
  await emitted(server, 'listening')
  const post = (path: string) => send((server.address() as AddressInfo).port, { path, body: '{}', key: 'order-1' })

  expect((await post('/pay')).status).toBe(503)
  expect(errors).toMatchObject([{ name: 'Suspended' }, { code: 'TOO_BUSY', cause: { status: 401 } }])
  expect(printed(errors)).not.toMatch(/sk_secret|raise the limit/)
  expect(warnings.map(({ code }) => code).filter((code) => /busy|error|failed/.test(code))).toEqual(['provider-failed'])
  await post('/bug')
  await eventually('the line of Express', () => logged.length > 0)
  expect(logged).toEqual([expect.stringContaining('a bug')])
})

test('a silent provider is not blamed on the handler of its route', async (t) => {
  const { once, warned, warnings } = application(t)
  let inCall = 0
  const never = hanging(t)
  const call = () => {
    inCall = warnings.length
    return never
  }
  const guard = idempotency(once, { scope: () => 'shop', mode: 'run', warnAfterMs: 250 })
  const app = express().post('/pay', guard, async (request, response) => {
    await onceOf(once, request).op?.effect('charge', { request: null, delivery: 'keyed', warnAfterMs: 750, call })
    response.end()
  })
  const server = app.listen(0, '127.0.0.1')
  t.onTestFinished(() => void server.close())
  await emitted(server, 'listening')
  send((server.address() as AddressInfo).port, { path: '/pay', body: '{}', key: 'order-1' }).catch(() => {})
  await warned('provider-slow', /"charge"/)
  expect(warnings.slice(inCall)).toHaveLength(1)
})
