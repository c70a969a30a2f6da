/**
 * Call site: the line of the application that calls this package. The stack trace of a request does not show where its guard was made.
 *
 * @module
 */

const FRAME = /^ {4}at (?:.*? \()?(.+:\d+):\d+\)?$/
/** This file among the sources, or in a chunk of the built package. */
const OWN_FILE = /(?:http\/reports\/call-site\.[jt]s|shared\/chunks\/[\w-]+\.c?js):\d+$/

/** For example `src/app.ts:12`. undefined in the application's bundle, or if a framework makes the guard. */
export function callSite(): string | undefined {
  const lines = String(new Error().stack).replaceAll('\\', '/').split('\n')
  const [own = '', ...callers] = lines.flatMap((line) => FRAME.exec(line)?.[1] ?? [])
  if (!OWN_FILE.test(own)) return undefined
  // A linked package is not below node_modules.
  const root = own.replace(OWN_FILE, '')
  const caller = callers.find((file) => !file.startsWith(root) && !/node:|\/node_modules\//.test(file))
  return caller?.split('/').slice(-2).join('/')
}
