/** Runs tests of one file by name in a copy of the sources, within a bound. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { CACHE } from '../versions/install.ts'
import { REPORT, type TestRun } from './reporter.ts'

export interface Bounds {
  readonly postgresUrl: string
  readonly boundMs: number
  /** Whether the first failure is enough. */
  readonly bail: boolean
}

export async function runTests(
  root: string,
  file: string,
  names: readonly string[],
  { postgresUrl, boundMs, bail }: Bounds,
): Promise<TestRun> {
  const report = join(root, REPORT)
  rmSync(report, { force: true })
  // The copy has no installed servers of its own.
  const env = { ...process.env, MUTANTS_POSTGRES_URL: postgresUrl, EO_VERSIONS_CACHE: CACHE }
  const child = spawn(
    process.execPath,
    [
      join(root, 'node_modules/vitest/vitest.mjs'),
      'run',
      file,
      '--config=scripts/mutants/vitest.config.ts',
      '--root=.',
      '--testNamePattern',
      // Mutants name their tests with spaces between the levels, and Vitest with " > ".
      [...new Set(names)].map((name) => RegExp.escape(name).replaceAll(RegExp.escape(' '), ' (?:> )?')).join('|'),
      ...(bail ? ['--bail', '1'] : []),
    ],
    // A process group of its own, so that the time limit also ends its children.
    { cwd: root, detached: true, stdio: 'ignore', env },
  )
  const closed = once(child, 'close')
  let late = false
  const timer = setTimeout(() => {
    late = true
    endGroup(child.pid)
  }, boundMs)
  await closed
  clearTimeout(timer)
  endGroup(child.pid)
  const run = readReport(report)
  return late ? { ...run, timedOut: [...run.timedOut, `no end within ${boundMs / 1000} s`] } : run
}

function readReport(path: string): TestRun {
  try {
    return JSON.parse(readFileSync(path, 'utf8')) as TestRun
  } catch {
    return { passed: [], failed: [], timedOut: [], error: 'the tests could not be started' }
  }
}

function endGroup(pid: number | undefined): void {
  if (pid === undefined) return
  try {
    process.kill(-pid, 'SIGKILL')
  } catch {
    // The group is already empty.
  }
}
