/** The section on TLS of docs/databases/postgres.md, on a server that refuses connections without it. */
import { chownSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import pg from 'pg'
import postgresJs from 'postgres3'
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { postgres } from '../../../../src/adapters/stores/postgres/index.ts'
import { createOnce } from '../../../../src/index.ts'
import { run } from '../../../../tools/cli/run.ts'
import { type PostgresService, startPostgres } from '../../../../tools/services/postgres.ts'
import { type Certificate, canMakeCertificate, makeCertificate } from '../../../support/services/certificate.ts'

describe.skipIf(!canMakeCertificate)('PostgreSQL with TLS', () => {
  let server: PostgresService
  let certificate: Certificate
  let verified: string

  beforeAll(async () => {
    certificate = makeCertificate()
    server = await startPostgres({ forgetful: true })
    const { uid, gid } = statSync(server.dataDir)
    for (const [name, content] of Object.entries({
      'server.crt': readFileSync(certificate.certFile),
      'server.key': readFileSync(certificate.keyFile),
      'postgresql.auto.conf': 'ssl = on\n',
      'pg_hba.conf': 'hostssl all all 127.0.0.1/32 scram-sha-256\n',
    })) {
      writeFileSync(join(server.dataDir, name), content, { mode: 0o600 })
      chownSync(join(server.dataDir, name), uid, gid)
    }
    await server.restart()
    verified = `?sslmode=verify-full&sslrootcert=${certificate.certFile}`
  }, 60_000)

  afterAll(async () => {
    await server?.stop()
    certificate?.remove()
  })

  function open(search: string, options: pg.PoolConfig = {}) {
    const pool = new pg.Pool({ connectionString: server.url + search, ...options })
    onTestFinished(() => pool.end())
    return { pool, once: createOnce({ store: postgres(pool), quiet: true }) }
  }

  async function command(name: string, search: string) {
    const lines: string[] = []
    const print = (line: string) => lines.push(line)
    const io = { out: print, err: print, env: { DATABASE_URL: server.url + search }, cwd: process.cwd() }
    return { code: await run([name], '0.0.0', { ...io, signal: new AbortController().signal }), out: lines.join('\n') }
  }

  test('the command connects with the documented string, and names the cure without it', async () => {
    expect(await command('migrate', verified)).toMatchObject({ code: 0 })
    expect(await command('list', '')).toEqual({ code: 1, out: expect.stringContaining('sslmode=verify-full') })
    expect(await command('list', '?sslmode=verify-full')).toEqual({
      code: 1,
      out: expect.stringContaining('sslrootcert'),
    })
  })

  test('the connections for notifications and for renewals use the settings of the pool', async () => {
    const { pool, once } = open(verified)
    await once.migrate()
    const listeners = await once.listen({ mail: { topics: ['order.created.v1'], handle() {} } })
    onTestFinished(() => listeners.stop())
    const seen = (statement: string) =>
      vi.waitFor(
        async () => {
          const sessions = 'select ssl from pg_stat_activity join pg_stat_ssl using (pid) where query ~* $1'
          expect((await pool.query(sessions, [statement])).rows).toContainEqual({ ssl: true })
        },
        { timeout: 20_000 },
      )
    await seen('^listen ')
    const operation = { scope: 'shop', key: 'order-7', payload: null }
    await once.run(operation, () => seen('job[.]renew'), { leaseMs: 9_000 })
  })

  test.for([
    ['prefer', false],
    ['require', false],
    ['verify-ca', false],
    ['require&uselibpqcompat=true', true],
    ['no-verify', true],
  ] as const)('with sslmode=%s, pg accepts an unknown authority: %s', async ([mode, accepts]) => {
    const connecting = open(`?sslmode=${mode}`).pool.query('select')
    if (accepts) await connecting
    else await expect(connecting).rejects.toThrow(/self.signed/)
  })

  test('with sslmode=require, postgres.js accepts an unknown authority', async () => {
    const sql = postgresJs(`${server.url}?sslmode=require`)
    onTestFinished(() => sql.end())
    expect(await sql`select 1 as one`).toEqual([{ one: 1 }])
  })

  test('sslmode replaces the option ssl of the pool', async () => {
    const ssl = { ca: readFileSync(certificate.certFile, 'utf8') }
    await open('', { ssl }).pool.query('select')
    await expect(open('?sslmode=verify-full', { ssl }).pool.query('select')).rejects.toThrow(/self.signed/)
  })
})
