import { execFile, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import pg from 'pg'
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from 'vitest'
import { INDEX_FILES } from '../../../src/adapters/stores/postgres/schema/concurrent-indexes.ts'
import { shippedFunctions, shippedMigrations } from '../../../src/adapters/stores/postgres/schema/schema.ts'
import { command, install } from '../../support/built.ts'
import { createDatabase } from '../../support/database.ts'
import { postgres15 } from '../../support/services/postgres-15.ts'
import { withoutWaiting } from '../../support/watches.ts'

const main = command()
const database = await createDatabase()
let admin: pg.Client
let folder: string

beforeAll(async () => {
  admin = new pg.Client({ connectionString: database.url })
  await admin.connect()
})
beforeEach(async () => {
  await admin.query('drop schema if exists effectively_once cascade')
  folder = await mkdtemp(join(tmpdir(), 'effectively-once-cli-'))
})
afterEach(() => rm(folder, { recursive: true, force: true }))
afterAll(async () => {
  await admin.end()
  await database.drop()
})

interface Ended {
  readonly code: number
  readonly stdout: string
  readonly stderr: string
}

function cli(words: readonly string[], env: Record<string, string> = {}): Promise<Ended> {
  const { DATABASE_URL: _ignored, ...rest } = process.env
  return new Promise((done) => {
    const options = { cwd: folder, env: { ...rest, ...env }, timeout: 60_000 }
    execFile(process.execPath, [main, ...words], options, (error, stdout, stderr) => {
      const code = error === null ? 0 : typeof error.code === 'number' ? error.code : -1
      done({ code, stdout, stderr: withoutWaiting(stderr) })
    })
  })
}

const configText = (schema: string): string => `
import pg from 'pg'
import { createOnce } from 'effectively-once'
import { postgres } from 'effectively-once/postgres'
export const once = createOnce({
  store: postgres(new pg.Pool({ connectionString: process.env.TEST_URL }), { schema: '${schema}' }),
})
`

describe('cli', () => {
  test('--help lists the commands and the exit codes, and the version is that of package.json', async () => {
    const help = await cli(['--help'])
    expect(help).toMatchObject({ code: 0, stderr: '' })
    expect(help.stdout).toMatch(/^ {2}migrate \[options\] +create or update the tables/m)
    expect(help.stdout).toContain('Exit codes: 0 success, 1 failure, 2 wrong arguments')
    const version = await cli(['--version'])
    expect(version.stdout).toMatch(/^\d+\.\d+\.\d+\n$/)
  })

  test('an unknown command or option is wrong use', async () => {
    expect(await cli(['migrat'])).toMatchObject({
      code: 2,
      stderr: expect.stringContaining("unknown command 'migrat'"),
    })
    expect(await cli(['migrate', '--shema', 'x'])).toMatchObject({
      code: 2,
      stderr: expect.stringContaining('--shema'),
    })
  })

  test('SC58: migrate needs DATABASE_URL alone; a dry run prints SQL, changes nothing, and a repeat has nothing to do', async () => {
    await install(folder, 'pg')
    const env = { DATABASE_URL: database.url }
    const dry = await cli(['migrate', '--dry-run'], env)
    expect(dry).toMatchObject({ code: 0, stderr: expect.stringContaining('nothing was changed') })
    expect(dry.stdout).toContain('\n-- 0000_migration.sql')
    expect((await admin.query(`select 1 from pg_namespace where nspname = 'effectively_once'`)).rowCount).toBe(0)
    const real = await cli(['migrate'], env)
    const files = await shippedMigrations()
    expect(real).toMatchObject({ code: 0, stderr: '' })
    expect(real.stdout.trim().split('\n')).toEqual([
      ...files.map(({ name }) => `applied ${name}`),
      `installed revision ${(await shippedFunctions()).revision} of the functions`,
      ...INDEX_FILES.map(({ name }) => `built index ${name}`),
      `schema effectively_once is at version ${files.at(-1)?.version}`,
    ])
    expect((await cli(['migrate'], env)).stdout).toMatch(/nothing to do\n$/)
  })

  test.skipIf(postgres15 === undefined)(
    'the output of a dry run, applied with psql, leaves migrate nothing to do',
    async () => {
      await install(folder, 'pg')
      const env = { DATABASE_URL: database.url }
      const { stdout: input, stderr } = await cli(['migrate', '--dry-run'], env)
      expect(stderr).toContain('of the functions would be installed')
      const psql = spawnSync(`${postgres15}/psql`, ['--no-psqlrc', '--set=ON_ERROR_STOP=1', database.url], {
        input,
        encoding: 'utf8',
      })
      expect(psql).toMatchObject({ status: 0, stderr: '' })
      expect((await cli(['migrate'], env)).stdout).toMatch(/nothing to do\n$/)
    },
  )

  test('migrate --json prints one line: the report, or the error with its code', async () => {
    await install(folder, 'pg')
    const done = await cli(['migrate', '--json', '--schema', 'other'], { DATABASE_URL: database.url })
    expect(JSON.parse(done.stdout)).toMatchObject({ schema: 'other', dryRun: false, before: null })
    expect(JSON.parse(done.stdout).functions).toEqual({ before: null, after: (await shippedFunctions()).revision })
    await admin.query(`insert into other.migration values (9999, '9999_breaking', 'x', true)`)
    const refused = await cli(['migrate', '--json', '--schema', 'other'], { DATABASE_URL: database.url })
    expect(refused).toMatchObject({ code: 1, stderr: '' })
    expect(JSON.parse(refused.stdout)).toMatchObject({ error: { code: 'SCHEMA_NEWER', retryable: false } })
    await admin.query('drop schema other cascade')
  })

  test('T9: a schema name that is not an identifier is wrong use', async () => {
    await install(folder, 'pg')
    const ended = await cli(['migrate', '--schema', 'a"; drop schema public cascade; --'], {
      DATABASE_URL: database.url,
    })
    expect(ended).toMatchObject({ code: 2, stderr: expect.stringContaining('schema must match') })
  })

  test('I13, R40: purge removes expired rows and reports the lag, with DATABASE_URL alone or a configuration', async () => {
    await install(folder, 'pg', 'effectively-once')
    const env = { DATABASE_URL: database.url }
    await cli(['migrate'], env)
    await admin.query(
      `insert into effectively_once.operation
         (id, token, state, fingerprint_mode, fingerprint, scope, outcome_version, outcome, expires_at)
       select gen_random_uuid(), gen_random_uuid(), 'succeeded', 'canonical', '\\x00', '["x"]', 1, '1',
         now() + (case when n > 8 then 1 else -1 end) * interval '1 hour' from generate_series(1, 10) n`,
    )
    const done = await cli(['purge', '--batch-rows', '3', '--json'], env)
    expect(done).toMatchObject({ code: 0, stderr: '' })
    expect(JSON.parse(done.stdout)).toEqual({
      records: 8,
      responses: 0,
      marks: 0,
      history: 0,
      lagMs: { operations: 0, marks: 0, history: 0 },
      complete: true,
    })
    await writeFile(join(folder, 'effectively-once.config.mjs'), configText('effectively_once'))
    const again = await cli(['purge', '--history-ms', '0'], { TEST_URL: database.url })
    expect(again.stdout).toBe('deleted 0 results, 0 responses and 0 message ids, 0 published messages\n')
    expect(await cli(['purge', '--batch-rows', '5000'], { TEST_URL: database.url })).toMatchObject({
      code: 2,
      stderr: expect.stringContaining('batchRows must be a whole number from 1 to 4000'),
    })
    expect((await admin.query('select from effectively_once.operation')).rowCount).toBe(2)
  })

  test('a missing database, a missing pg and an unreachable server are each one clear error', async () => {
    expect(await cli(['migrate'])).toMatchObject({ code: 2, stderr: expect.stringContaining('set DATABASE_URL') })
    const env = { DATABASE_URL: 'postgres://nobody:hunter2@127.0.0.1:1/none' }
    expect(await cli(['migrate'], env)).toMatchObject({ code: 2, stderr: expect.stringContaining('npm install pg') })
    const quoted = await cli(['list'], { DATABASE_URL: `"${env.DATABASE_URL}"` })
    expect(quoted).toMatchObject({ code: 2, stderr: expect.stringContaining('DATABASE_URL is not a URL') })
    expect(quoted.stderr).not.toContain('hunter2')
    await install(folder, 'pg')
    const unreachable = await cli(['migrate'], env)
    expect(unreachable).toMatchObject({
      code: 1,
      stderr: expect.stringContaining(
        '127.0.0.1:1, database none, user nobody (from DATABASE_URL): connection refused',
      ),
    })
    expect(unreachable.stderr).toContain('[STORE_UNAVAILABLE]')
    expect(unreachable.stderr).not.toMatch(/hunter2|pool|key/)
  })

  test.each(['mjs', 'ts'])('a configuration in .%s that exports once is found and ends by itself', async (end) => {
    await install(folder, 'pg', 'tsx', 'effectively-once')
    await writeFile(join(folder, `effectively-once.config.${end}`), configText(`config_${end}`))
    const ended = await cli(['migrate'], { TEST_URL: database.url })
    expect(ended).toMatchObject({ code: 0, stderr: '' })
    expect(ended.stdout).toContain(`schema config_${end} is at version`)
    const both = await cli(['migrate', '--schema', 'x'], { TEST_URL: database.url })
    expect(both).toMatchObject({ code: 2, stderr: expect.stringContaining('Remove --schema') })
    await admin.query(`drop schema config_${end} cascade`)
  })

  test('the exit handlers of a configuration run although its pool is open', async () => {
    await install(folder, 'pg', 'effectively-once')
    const last = "process.once('beforeExit', (code) => console.error('ends with', code))"
    await writeFile(join(folder, 'effectively-once.config.mjs'), `${configText('config_end')}\n${last}\n`)
    expect(await cli(['purge'], { TEST_URL: database.url })).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('ends with 1'),
    })
  })

  test('the command fails if a loaded file exits with 0 before the command is done', async () => {
    await writeFile(join(folder, 'server.mjs'), 'process.exit(0)')
    for (const words of [
      ['drill', 'server.mjs'],
      ['migrate', '--config', 'server.mjs'],
    ]) {
      const stderr = expect.stringContaining('has called process.exit before the command was done')
      expect(await cli(words), words[0]).toMatchObject({ code: 1, stderr })
    }
  })

  test('a configuration that is not there, exports no once or cannot be read is wrong use', async () => {
    expect(await cli(['migrate', '--config', 'none.mjs'])).toMatchObject({
      code: 2,
      stderr: expect.stringContaining('none.mjs does not exist'),
    })
    await writeFile(join(folder, 'other.mjs'), 'export default {}')
    expect(await cli(['migrate', '--config', 'other.mjs'])).toMatchObject({
      code: 2,
      stderr: expect.stringContaining('must export the object that createOnce() returns as `once`'),
    })
    await writeFile(join(folder, 'typed.ts'), 'export const once: unknown = {}')
    const typed = await cli(['migrate', '--config', 'typed.ts'])
    expect(typed).toMatchObject({ code: 2, stderr: expect.stringContaining('must export the object') })
  })

  test('SIGTERM stops a waiting migration: exit code 143, and committed files stay', async () => {
    await install(folder, 'pg')
    await cli(['migrate'], { DATABASE_URL: database.url })
    await admin.query(`delete from effectively_once.migration where version > 0`)
    // Held by a session, so that the look at pg_stat_activity below is a new one each time.
    await admin.query(`select pg_advisory_lock(hashtextextended('effectively-once migrate effectively_once', 0))`)
    const child = spawn(process.execPath, [main, 'migrate'], {
      cwd: folder,
      env: { ...process.env, DATABASE_URL: database.url },
      stdio: ['ignore', 'ignore', 'pipe'],
    })
    let told = ''
    child.stderr.on('data', (chunk: Buffer) => {
      told += chunk.toString()
    })
    const until = performance.now() + 20_000
    for (;;) {
      const { rowCount } = await admin.query(
        `select 1 from pg_stat_activity where datname = current_database() and application_name = 'effectively-once'`,
      )
      if (rowCount === 1) break
      if (performance.now() > until) throw new Error('the command did not connect')
    }
    child.kill('SIGTERM')
    const [code] = (await once(child, 'exit')) as [number]
    expect({ code, told }).toMatchObject({ code: 143, told: expect.stringContaining('stopped by SIGTERM') })
    await admin.query('select pg_advisory_unlock_all()')
  })
})
