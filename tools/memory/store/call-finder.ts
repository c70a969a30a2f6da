/**
 * The call finder in memory.
 *
 * @module
 */

import type { CallFinder, HashedPart } from '../../../src/contracts/store/admin/call-finder.ts'
import type { MemoryRecords } from './records.ts'

export function memoryCallFinder(records: MemoryRecords): CallFinder {
  const calls = (part: HashedPart) =>
    records.allJobs().flatMap(({ id: operation, steps }) =>
      [...steps.values()].flatMap(({ name, state, result, idHash, effect }) => {
        const [text, hash] = part === 'facts' ? [effect?.facts, effect?.referenceHash] : [result, idHash]
        if (effect === undefined || typeof text !== 'string') return []
        const { providerKey, lastAttemptAtMs: atMs } = effect
        return { operation, effect: name, state, providerKey, atMs, text, hash: hash ?? 0 }
      }),
    )
  return {
    operations: async (ids) =>
      ids.flatMap((id) => {
        const [job, live] = [records.job(id), records.finished(id) ?? records.unfinished(id)]
        if (job === undefined || live === undefined) return []
        return {
          id,
          scope: job.scope,
          kind: job.kind ?? undefined,
          state: live.state,
          atMicros: Math.floor(job.createdAtMs * 1_000),
        }
      }),
    withHashes: async (part, hashes, limit) =>
      calls(part)
        .filter(({ hash }) => hashes.includes(hash))
        .reverse()
        .slice(0, limit),
    withFacts: async (ids, limit) =>
      calls('facts')
        .filter(({ operation }) => ids.includes(operation))
        .slice(0, limit),
    nextHash: async (part, first) =>
      calls(part)
        .sort((one, other) => one.hash - other.hash)
        .find(({ hash }) => hash >= first)?.hash,
    unhashedAtMs: async () => undefined,
    recentCallers: async (scopeStart) =>
      calls('facts').flatMap(({ operation }) =>
        records.job(operation)?.scope.startsWith(scopeStart) ? operation : [],
      ),
  }
}
