/** Programs that `npm ci` does not bring: only heavy tests may need them. */

/**
 * Whether tests that need this package of Debian can run. A missing one is reported loudly, and in CI it is an error:
 * a skipped test proved nothing.
 */
export function installed(program: string, isThere: boolean): boolean {
  if (isThere) return true
  const missing = `${program} is not installed (Debian: apt-get install ${program})`
  const ci = process.env['CI'] ?? ''
  if (ci !== '' && ci !== 'false') throw new Error(`${missing}, and in CI no test is skipped`)
  console.warn(`\n*** SKIPPED: tests that need ${program}. ${missing} ***\n`)
  return false
}
