/** Programs that `npm ci` does not bring: only heavy tests may need them. */
import { folderOf } from '../../../scripts/servers/programs.ts'

/**
 * Whether tests that need this package of Debian can run. A missing one is reported loudly, and in CI it is an error:
 * a skipped test proved nothing.
 */
export function installed(program: string, isThere: boolean, how = `Debian: apt-get install ${program}`): boolean {
  if (isThere) return true
  const missing = `${program} is not installed (${how})`
  const ci = process.env['CI'] ?? ''
  if (ci !== '' && ci !== 'false') throw new Error(`${missing}, and in CI no test is skipped`)
  console.warn(`\n*** SKIPPED: tests that need ${program}. ${missing} ***\n`)
  return false
}

/** The same for a program of `npm run test:servers`. Returns its folder. */
export function installedServer(name: string): string | undefined {
  const folder = folderOf(name)
  installed(name, folder !== undefined, `npm run test:servers -- ${name}`)
  return folder
}
