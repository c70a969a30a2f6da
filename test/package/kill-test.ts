/** Runs the built command `kill-test` on the applications of examples/existing, and on changed copies. */
import { execFile } from 'node:child_process'
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { promisify } from 'node:util'
import pg from 'pg'
import { onTestFinished } from 'vitest'
import { shellWord } from '../../src/shared/shell-word.ts'
import { freePort } from '../../tools/services/postgres.ts'
import { migratedDatabase } from '../support/database.ts'

export const FOLDER = 'examples/existing'
export const PASSED = `killed: no table changed
retried: wrote to public.items, public.orders
repeated: same answer, no table changed
`

export async function killTest(
  server: string,
  { flags = [], setUp = '' }: { readonly flags?: readonly string[]; readonly setUp?: string } = {},
): Promise<{ readonly printed: string; readonly rows: unknown }> {
  const database = await migratedDatabase()
  const pool = new pg.Pool({ connectionString: database.url })
  onTestFinished(() => pool.end().then(() => database.drop()))
  await pool.query(readFileSync(`${FOLDER}/tables.sql`, 'utf8') + setUp)
  const port = await freePort()
  const words = [
    'kill-test',
    `http://127.0.0.1:${port}/orders`,
    '--data',
    '{"articles":["tea","jam"]}',
    '--start',
    `KILL_TEST_PID=$PPID ${shellWord(process.execPath)} ${shellWord(server)}`,
    '--throw-away',
    new URL(database.url).pathname.slice(1),
    ...flags,
  ]
  const { stdout } = await promisify(execFile)(process.execPath, [resolve('dist/cli/main.js'), ...words], {
    cwd: FOLDER,
    env: { ...process.env, DATABASE_URL: database.url, PORT: String(port) },
  })
  const { rows } = await pool.query(
    'select count(i.id)::int as items from orders o left join items i on i.order_id = o.id group by o.id',
  )
  return { printed: stdout, rows }
}

/** A copy of the Express application with one word left out or replaced. It is inside the package, so that it finds the modules. */
export function expressWithout(file: string, word: RegExp, by = ''): string {
  mkdirSync('.tmp', { recursive: true })
  const copy = mkdtempSync(resolve('.tmp/existing-'))
  onTestFinished(() => rmSync(copy, { recursive: true }))
  cpSync(`${FOLDER}/express-pg`, copy, { recursive: true })
  writeFileSync(`${copy}/${file}`, readFileSync(`${copy}/${file}`, 'utf8').replace(word, by))
  return `${copy}/server.cjs`
}
