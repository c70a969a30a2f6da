/**
 * Implements `once.admin.horizons`: the stated horizons, and the source that only the database knows.
 *
 * @module
 */

import type { Engine } from '../../domain/operation/engine.ts'
import { nowOf } from '../../domain/operation/optional-store-methods.ts'
import { type Horizon, horizonOf } from '../../domain/retention/retry-horizon-check.ts'

/** Quarantined messages that are searched for the oldest one. */
const QUARANTINED_MAX = 1_000

/**
 * A quarantined message of the outbox may have reached a queue or a listener already, so its redrive is a repeat. The
 * quarantine of the inbox is no source, because its messages keep their marks.
 */
export async function listHorizons<Tx>({ store, horizons }: Engine<Tx>): Promise<readonly Horizon[]> {
  const stated = [...horizons.stated.values()]
  const quarantined = stated.some(({ takesMessages }) => takesMessages)
    ? await store.outbox.quarantined(QUARANTINED_MAX)
    : []
  const nowMs = nowOf(store)
  const ms = Math.ceil(Math.max(0, ...quarantined.map(({ createdAtMs }) => nowMs - createdAtMs)))
  return stated.map(({ entryPoint, retentionMs, sources: known, takesMessages }) => {
    const sources =
      takesMessages && ms > 0 ? [...known, { name: 'oldest message in the quarantine of the outbox', ms }] : known
    return { entryPoint, retentionMs, horizonMs: horizonOf(sources), sources }
  })
}
