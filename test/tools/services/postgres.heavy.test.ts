/** The private PostgreSQL of `effectively-once/testing`, when it is stopped or killed, or cannot start. */

import { access, writeFile } from 'node:fs/promises'
import { Server } from 'node:net'
import { join } from 'node:path'
import pg from 'pg'
import { expect, onTestFinished, test, vi } from 'vitest'
import { freePort, startPostgres } from '../../../tools/services/postgres.ts'
import { tcpProxy } from '../../../tools/services/tcp-proxy.ts'
import { crashServer } from '../../support/services/crash.ts'

test('a server takes another port if its free one is taken before it binds it', { timeout: 60_000 }, async () => {
  let taken: unknown
  // The socket that has found the free port keeps it.
  const close = vi.spyOn(Server.prototype, 'close').mockImplementationOnce(function (this: Server, done) {
    close.mockRestore()
    taken = this.address()
    onTestFinished(() => void this.close())
    done?.()
    return this
  })
  const server = await startPostgres({ forgetful: true })
  onTestFinished(() => server.stop())
  const client = new pg.Client({ connectionString: server.url })
  await client.connect()
  const { rows } = await client.query('select inet_server_port() as port')
  await client.end()
  expect(rows).toEqual([{ port: server.port }])
  expect(taken).toHaveProperty('port')
  expect(taken).not.toHaveProperty('port', server.port)
})

test('a server that does not start says why, and can still be stopped', { timeout: 60_000 }, async () => {
  const server = await startPostgres({ forgetful: true })
  crashServer(server.dataDir)
  await writeFile(join(server.dataDir, 'postgresql.conf'), 'no_such_setting = 1\n')
  await expect(server.start()).rejects.toThrow(/postgres did not start:.*no_such_setting/s)
  await server.stop()
})

test('a server stops at the end of its block, and its data is removed', { timeout: 60_000 }, async () => {
  const server = await startPostgres({ forgetful: true })
  onTestFinished(() => server.stop())
  {
    await using own = server
    await access(own.dataDir)
  }
  await expect(new pg.Client({ connectionString: server.url }).connect()).rejects.toMatchObject({
    code: 'ECONNREFUSED',
  })
  await expect(access(server.dataDir)).rejects.toMatchObject({ code: 'ENOENT' })
})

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
