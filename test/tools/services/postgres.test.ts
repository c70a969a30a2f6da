/** The private PostgreSQL of `effectively-once/testing`. */
import { readFileSync } from 'node:fs'
import pg from 'pg'
import { expect, test } from 'vitest'
import { EMBEDDED_POSTGRES, freePort, startPostgres } from '../../../tools/services/postgres.ts'
import { tcpProxy } from '../../../tools/services/tcp-proxy.ts'
import { fakeProvider } from '../../../tools/testing/provider/fake-provider.ts'

const TERMINATE = 'X'.charCodeAt(0)

test('a server that is stopped lets the connections of an ended pool close', { timeout: 60_000 }, async () => {
  const port = await freePort()
  const server = await startPostgres({ forgetful: true, port })
  const proxy = await tcpProxy({ target: { port } })
  const pool = new pg.Pool({ connectionString: proxy.through(server.url) })
  const errors: unknown[] = []
  pool.on('error', (error) => errors.push(error))
  await pool.query('select 1')
  const leaving = proxy.hold((packet) => packet[0] === TERMINATE)
  await pool.end()
  const stopped = server.stop()
  await leaving.met
  const watcher = new pg.Client({ connectionString: server.url })
  watcher.on('error', (error) => errors.push(error))
  await watcher.connect()
  const waits = `select from pg_stat_activity where wait_event = 'PgSleep'`
  while ((await watcher.query(waits)).rowCount === 0);
  await watcher.end()
  leaving.release()
  await stopped
  await proxy.close()
  expect(errors).toEqual([])
})

test('a private server refuses a port that is taken, and never uses the server that it finds there', async () => {
  const other = await fakeProvider()
  const port = Number(new URL(other.url).port)
  await expect(startPostgres({ port })).rejects.toMatchObject({ code: 'EADDRINUSE' })
  await expect(fakeProvider({ port })).rejects.toMatchObject({ code: 'EADDRINUSE' })
  await other.stop()
})

test('the install hint names the version that these tests use', () => {
  const { devDependencies } = JSON.parse(readFileSync('package.json', 'utf8'))
  expect(EMBEDDED_POSTGRES).toBe(`embedded-postgres@${devDependencies['embedded-postgres']}`)
})
