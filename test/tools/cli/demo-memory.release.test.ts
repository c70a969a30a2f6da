import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { access } from 'node:fs/promises'
import pg from 'pg'
import { expect, test } from 'vitest'
import { command } from '../../support/built.ts'
import { createDatabase } from '../../support/database.ts'
import { eventually } from '../../support/eventually.ts'
import { DEMO_MS, demo, promised } from './demo.ts'

test.concurrent(
  'R49: the demo holds on the in-process broker',
  async () => {
    const result = await demo('--memory')
    expect(result).toMatchObject({ ...promised, broker: 'memory' })
    expect(result['published']).toBeGreaterThanOrEqual(2)
  },
  DEMO_MS,
)

test.concurrent.each(['SIGINT', 'SIGTERM'] as const)(
  'R49: a demo that %s stops half way removes its tables from the given database',
  async (signal) => {
    const database = await createDatabase()
    const client = new pg.Client({ connectionString: database.url })
    await client.connect()
    try {
      const env = { ...process.env, DATABASE_URL: database.url }
      const child = spawn(process.execPath, [command(), 'demo', '--memory'], {
        env,
        stdio: ['ignore', 'ignore', 'pipe'],
      })
      const exit = once(child, 'exit')
      let said = ''
      child.stderr.on('data', (chunk: Buffer) => {
        said += chunk.toString()
      })
      await eventually('it is at its second scene', () => said.includes('2. A relay process'), DEMO_MS)
      child.kill(signal)
      expect(await exit).toEqual([signal === 'SIGINT' ? 130 : 143, null])
      expect(said).not.toContain('Every promise was kept')
      const { rows } = await client.query(`select nspname from pg_namespace where nspname like '%demo%'`)
      expect(rows).toEqual([])
    } finally {
      await client.end()
      await database.drop()
    }
  },
  DEMO_MS,
)

test.concurrent.each(['SIGINT', 'SIGKILL'] as const)(
  'private servers and their folders go with their process, also after %s',
  async (signal) => {
    const program = `
      const { startPostgres } = await import('./dist/testing/index.js')
      const { port, dataDir } = await startPostgres({ forgetful: true })
      console.log(JSON.stringify({ port, dataDir }))
      setInterval(() => {}, 60_000)`
    const child = spawn(process.execPath, ['--input-type=module', '--eval', program], {
      stdio: ['ignore', 'pipe', 'ignore'],
    })
    const exit = once(child, 'exit')
    const [line] = (await once(child.stdout, 'data')) as [Buffer]
    const { port, dataDir } = JSON.parse(line.toString()) as { port: number; dataDir: string }
    await access(dataDir)
    child.kill(signal)
    await exit
    const gone = (check: Promise<unknown>) =>
      check.then(
        () => false,
        () => true,
      )
    await eventually('the folder is gone', () => gone(access(dataDir)))
    await eventually('the server is gone', () => {
      const client = new pg.Client({ host: '127.0.0.1', port, user: 'postgres', password: 'x' })
      return client.connect().then(
        () => false,
        (error: { code?: string }) => error.code === 'ECONNREFUSED',
      )
    })
  },
  DEMO_MS,
)
