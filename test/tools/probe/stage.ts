/** A database, a service on it, and the command `probe` in this process. */
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import pg from 'pg'
import type { TestContext } from 'vitest'
import type { CliIo } from '../../../tools/cli/io.ts'
import { run } from '../../../tools/cli/run.ts'
import type { ProbeResult } from '../../../tools/probe/probe.ts'
import { createDatabase } from '../../support/database.ts'

export interface Printed {
  readonly code: number
  readonly out: string
  readonly err: string
}

export interface Stage {
  readonly url: string
  readonly name: string
  readonly client: pg.Client
  /** Starts a program that prints its port. */
  readonly start: (
    program: readonly string[],
    env?: Record<string, string>,
  ) => Promise<{ origin: string; child: ChildProcess }>
  readonly probe: (words: readonly string[], io?: Partial<CliIo>) => Promise<Printed>
  readonly result: (words: readonly string[]) => Promise<ProbeResult>
}

export const ORDERS: readonly string[] = [process.execPath, 'test/tools/probe/services/orders.mjs']
export const COUNT: readonly string[] = ['--count', 'select count(*) from orders']
export const FIXED: readonly string[] = ['--data', '{"customer":"ada","ref":"order-1","cents":4200}']
export const WITH_ID: readonly string[] = ['--data', '{"ref":"{id}","cents":4200}']

export async function probed(words: readonly string[], io: Partial<CliIo> = {}): Promise<Printed> {
  const lines = { out: [] as string[], err: [] as string[] }
  const code = await run(['probe', ...words], '0.0.0', {
    out: (text) => lines.out.push(text),
    err: (text) => lines.err.push(text),
    env: {},
    cwd: process.cwd(),
    signal: new AbortController().signal,
    ...io,
  })
  return { code, out: lines.out.join('\n'), err: lines.err.join('\n') }
}

export async function stage({ onTestFinished }: TestContext): Promise<Stage> {
  const database = await createDatabase()
  const { url } = database
  const name = new URL(url).pathname.slice(1)
  const client = new pg.Client({ connectionString: url })
  const children: ChildProcess[] = []
  onTestFinished(async () => {
    for (const child of children) child.kill('SIGKILL')
    await client.end()
    await database.drop()
  })
  await client.connect()
  await client.query(readFileSync('test/tools/probe/services/tables.sql', 'utf8'))
  const probe: Stage['probe'] = (words, io) =>
    probed([...words, '--throw-away', name], { env: { DATABASE_URL: url }, ...io })
  return {
    url,
    name,
    client,
    probe,
    async start([program = '', ...words], env = {}) {
      const child = spawn(program, words, {
        env: { ...process.env, DATABASE_URL: url, ...env },
        stdio: ['ignore', 'pipe', 'ignore'],
      })
      children.push(child)
      const [port] = await once(child.stdout, 'data')
      return { origin: `http://127.0.0.1:${Number.parseInt(String(port), 10)}`, child }
    },
    async result(words) {
      const { out, code } = await probe([...words, '--json'])
      const result = JSON.parse(out) as ProbeResult
      if (code !== (result.passed ? 0 : 1) || !('tests' in result)) throw new Error(`exit code ${code}: ${out}`)
      return result
    },
  }
}

/** The verdicts that are not `ok`, by test. */
export const findings = ({ tests }: ProbeResult): Record<string, string> =>
  Object.fromEntries(tests.filter(({ verdict }) => verdict !== 'ok').map(({ test, verdict }) => [test, verdict]))
