/** The demo, run as a user runs it. */
import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { inject } from 'vitest'
import { command } from '../../support/built.ts'

const run = promisify(execFile)

export const DEMO_MS = 120_000

/** Runs the command and returns the JSON of its last line. */
export async function demo(...flags: string[]): Promise<Record<string, unknown>> {
  const env = { ...process.env, DATABASE_URL: inject('postgresUrl') }
  const { stdout } = await run(process.execPath, [command(), 'demo', '--json', ...flags], { env, timeout: DEMO_MS })
  return JSON.parse(stdout.trim().split('\n').at(-1) ?? '') as Record<string, unknown>
}

export const promised: Readonly<Record<string, unknown>> = {
  orders: 1,
  applied: ['applied', 'duplicate'],
  projectionRows: 1,
  unroutablePending: true,
  mismatchRefused: true,
  rejectionReplayed: true,
}
