/**
 * Capture findings: messages that are kept for Debezium, and connectors that have stopped. They come from the database, so
 * `list` needs no configuration for them.
 *
 * @module
 */

import type { OutboxStore } from '../../contracts/store/outbox/outbox-store.ts'
import type { Finding } from '../standstill/finding.ts'

export const CAPTURE_STATES = ['not-captured', 'connector-stopped'] as const
const COUNT_MAX = 1_000

export async function captureFindings({ capture }: OutboxStore): Promise<Finding[]> {
  if (capture === undefined) return []
  const { kept, stopped } = await capture.state(COUNT_MAX)
  const findings = stopped.map(
    ({ name, stillMs }): Finding => ({ of: 'outbox', state: 'connector-stopped', name, oldestMs: stillMs }),
  )
  return kept === undefined
    ? findings
    : [{ of: 'outbox', state: 'not-captured', name: 'kept events', ...kept }, ...findings]
}
