import { chmodSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { requireJava, requireMaven } from '../../../scripts/versions/java.ts'
import { Folder } from '../ci/folder.ts'

/** Makes a program that prints `version` the only one on the PATH. */
function install(program: string, version: string): void {
  const { root } = new Folder({ [program]: `#!/bin/sh\necho '${version}'` })
  chmodSync(join(root, program), 0o755)
  vi.stubEnv('PATH', root)
  onTestFinished(() => void vi.unstubAllEnvs())
}

const CHECKS = { java: requireJava, mvn: requireMaven }

test.for([
  ['java', 'openjdk 25 2025-09-16'],
  ['java', 'java 26.0.1 2026-04-21'],
  ['mvn', 'Apache Maven 3.10.0 (4234abd)'],
  ['mvn', 'Apache Maven 4.0.0-rc-5'],
] as const)('%s is accepted if it prints "%s"', ([program, version]) => {
  install(program, version)
  expect(CHECKS[program]).not.toThrow()
})

test.for([
  ['java', 'openjdk 17.0.15 2025-04-15', 'needs Java 25 or newer, but java is 17.0.15'],
  ['java', 'Unrecognized option', 'needs Java 25 or newer, but java --version printed: Unrecognized option'],
  ['mvn', 'Apache Maven 3.9.16', 'needs Maven 3.10 or newer, but mvn is 3.9.16'],
] as const)('%s is refused if it prints "%s"', ([program, version, message]) => {
  install(program, version)
  expect(CHECKS[program]).toThrow(message)
})

test('a missing program is named with the version to install', () => {
  install('java', 'openjdk 25')
  expect(requireMaven).toThrow('needs Maven 3.10 or newer, but mvn is not on the PATH')
})
