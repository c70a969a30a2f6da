/**
 * The exact skips of our stores and brokers. A file in ./skips has a line for each reason, followed by the indented names
 * of the cases that are skipped for it. Every other case must pass.
 */
import { readFileSync } from 'node:fs'
import type { ConformanceCase } from '../../../tools/conformance/case.ts'

/** Reasons by the name of the case. A variant names the list of its adapter, and then its own. */
export function pinnedSkips(lists: readonly string[]): ReadonlyMap<string, string> {
  const skips = new Map<string, string>()
  for (const list of lists) {
    let reason = ''
    for (const line of readFileSync(new URL(`skips/${list}.txt`, import.meta.url), 'utf8').split(/\r?\n/)) {
      if (line.startsWith('  ')) skips.set(line.trim(), reason)
      else reason = line
    }
  }
  return skips
}

/** Runs the case. Returns the reason if it is skipped, and undefined if it passes. */
export async function skipOf<H>(one: ConformanceCase<H>, harness: H): Promise<string | undefined> {
  let skipped: string | undefined
  await one.run(harness, (reason) => {
    skipped = reason
  })
  return skipped
}

/** The skips in a TAP report of `node:test`. */
export function skipsInTap(report: string): ReadonlyMap<string, string> {
  return new Map([...report.matchAll(/ok \d+ - (.*) # SKIP (.*)/g)].map(([, name = '', reason = '']) => [name, reason]))
}
