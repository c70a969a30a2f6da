/** The event stream of a status URL while PostgreSQL is away. */
import pg from 'pg'
import { expect, onTestFinished, test } from 'vitest'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { createOnce } from '../../../src/index.ts'
import { tcpProxy } from '../../../tools/services/tcp-proxy.ts'
import { migratedDatabase } from '../../support/database.ts'
import { serveAnswers } from './answer-servers.ts'
import { Reading } from './stream-scene.ts'

test('in an outage a caller that accepts events gets 200 with only retry, and a plain GET gets 503', async () => {
  const database = await migratedDatabase()
  const proxy = await tcpProxy({ target: { port: Number(new URL(database.url).port) } })
  const pool = new pg.Pool({ connectionString: proxy.through(database.url) }).on('error', () => {})
  const once = createOnce({ store: postgres(pool), quiet: true })
  onTestFinished(async () => {
    await once.close()
    await pool.end()
    await proxy.close()
    await database.drop()
  })
  const url = await serveAnswers('node', once, { handler: () => 'whole' })
  const accepted = await fetch(`${url}/answers`, { method: 'POST', headers: { 'idempotency-key': 'answer-7f3a' } })
  const get = async (accept: string) =>
    new Reading(await fetch(`${url}${accepted.headers.get('location')}`, { headers: { accept } }))

  proxy.refuse()
  proxy.cut()
  const [events, plain] = await Promise.all([get('text/event-stream'), get('application/json')])
  expect([await events.ended, events.status, events.text, plain.status]).toEqual([true, 200, 'retry: 1000\n\n', 503])
  expect(events.headers.get('idempotency-refusal')).toBe('STORE_UNAVAILABLE')

  await proxy.pass()
  await once.work()
  await (await get('text/event-stream')).has('event: end')
})
