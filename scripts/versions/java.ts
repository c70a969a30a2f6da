/** The oldest Java and Maven that the Kafka server of the tests is installed and run with. */
import { spawnSync } from 'node:child_process'

export function requireJava(): void {
  requireVersion('Java', '25', 'java', /^\S+ (\d+(?:\.\d+)*)/m)
}

export function requireMaven(): void {
  requireVersion('Maven', '3.10', 'mvn', /Apache Maven (\d+(?:\.\d+)*)/)
}

function requireVersion(name: string, oldest: string, program: string, pattern: RegExp): void {
  const { error, stdout, stderr } = spawnSync(program, ['--version'], { encoding: 'utf8' })
  const needed = `the Kafka server of the tests needs ${name} ${oldest} or newer`
  if (error !== undefined) throw new Error(`${needed}, but ${program} is not on the PATH`, { cause: error })
  const found = pattern.exec(stdout)?.[1]
  if (found === undefined) throw new Error(`${needed}, but ${program} --version printed: ${(stdout + stderr).trim()}`)
  if (found.localeCompare(oldest, 'en', { numeric: true }) < 0) throw new Error(`${needed}, but ${program} is ${found}`)
}
