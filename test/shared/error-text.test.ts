import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import pg from 'pg'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { causeOf } from '../../src/shared/error-text.ts'
import { type Database, migratedDatabase } from '../support/database.ts'

let database: Database
let pool: pg.Pool
beforeAll(async () => {
  database = await migratedDatabase()
  pool = new pg.Pool({ connectionString: database.url })
  await pool.query(`create table card (number text primary key check (number <> 'SECRET-bad'))`)
})
afterAll(() => pool.end().then(() => database.drop()))

test.for([
  [`insert into card values ('SECRET'), ('SECRET')`, /card_pkey/],
  [`insert into card values ('SECRET-bad')`, /card_number_check/],
  [`select 'SECRET'::int`, /error/i],
  [`select 1 'SECRET'`, /error/i],
  [`do $$ begin raise 'SECRET' using errcode = '23505'; end $$`, /error/i],
  [`do $$ begin raise 'SECRET' using errcode = '53100'; end $$`, /Free space/],
  ['set local role pg_monitor; select from card', /permission denied for table card\. GRANT/],
] as const)('the cause of %s quotes no data, even if a library wraps the error', async ([sql, words]) => {
  const cause: unknown = await pool.query(sql).catch((error: unknown) => error)
  for (const error of [cause, new Error('SECRET', { cause })]) {
    expect(causeOf(error)).toMatch(words)
    expect(causeOf(error)).not.toContain('SECRET')
  }
})

test('the cause of a fetch whose answer is lost says that the connection was closed', async () => {
  const server = createServer((request) => request.socket.end()).listen(0, '127.0.0.1')
  await new Promise((resolve) => server.once('listening', resolve))
  const { port } = server.address() as AddressInfo
  const error: unknown = await fetch(`http://127.0.0.1:${port}/SECRET`).catch((failed: unknown) => failed)
  server.close()
  expect(causeOf(error)).toMatch(/the connection was closed before the answer was complete$/)
  expect(causeOf(error)).not.toContain('SECRET')
})

test('the cause of any other thrown value quotes no data', () => {
  const circle = new Error('SECRET')
  circle.cause = circle
  const { proxy, revoke } = Proxy.revocable({}, {})
  revoke()
  const thrown = ['SECRET', { message: 'SECRET' }, new AggregateError([circle], 'SECRET'), circle, proxy, null]
  expect(thrown.map(causeOf).join()).not.toContain('SECRET')
  expect(causeOf(Object.assign(new Error('SECRET'), { status: 401 }))).toMatch(/HTTP 401$/)
})

test('the cause of a failed fetch has the code of the error that it wraps', async () => {
  expect(causeOf(await fetch('SECRET').catch((error: unknown) => error))).toMatch(/^TypeError.*\(ERR_INVALID_URL\)$/)
  const wrapping = (code: string) => new TypeError('SECRET', { cause: Object.assign(new Error('SECRET'), { code }) })
  expect(causeOf(wrapping('CERT_HAS_EXPIRED'))).toContain('(CERT_HAS_EXPIRED)')
  expect(causeOf(wrapping('SECRET text'))).not.toContain('SECRET')
})
