/**
 * The fingerprint of an operation's or job's payload, with its members.
 *
 * @module
 */

import { parseExactly } from '../../shared/exact-json.ts'
import { type Fingerprint, fingerprint } from '../fingerprint.ts'
import type { AskedFingerprint } from '../stored.ts'
import { Members } from './compare-members.ts'
import { withoutMembers } from './json.ts'
import { ignoredOf } from './path.ts'

/**
 * @param whole - The fingerprint without `ignoreMembers`.
 * @param json - The payload as canonical JSON.
 * @param kind - Of a job.
 */
export function payloadFingerprint(
  whole: Fingerprint,
  json: string,
  ignoreMembers: readonly string[] | undefined,
  kind: string | undefined,
): AskedFingerprint {
  const ignored = ignoredOf(ignoreMembers)
  const content = () => ({ parts: kind === undefined ? {} : { '(kind)': kind }, json })
  const kept = withoutMembers(json, ignored.patterns)
  if (kept === json) return { ...whole, members: new Members(content, ignored) }
  const payload = parseExactly(kept)
  const members = new Members(content, ignored, [whole])
  return { ...fingerprint(kind === undefined ? payload : { kind, payload }), members }
}
