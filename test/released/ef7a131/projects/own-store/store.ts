// A store with only operations. Two maps stand for a database that has no locks and writes one batch atomically.
import { OnceError } from 'effectively-once'
import type { Attempt, NewRecord, OperationTransaction, OperationVerdict, PartialStore } from 'effectively-once/testing'

export interface Batch {
  put(key: string, value: unknown): void
}

export function batchStore(data = new Map<string, unknown>(), nowMs = Date.now) {
  const records = new Map<string, { record: NewRecord; atMs: number }>()

  function live(id: string): NewRecord | undefined {
    const stored = records.get(id)
    if (stored === undefined) return undefined
    const { record } = stored
    const ageMs = nowMs() - stored.atMs
    if (ageMs >= record.retentionMs) return undefined
    return ageMs < (record.responseRetentionMs ?? 0) ? record : { ...record, response: undefined }
  }

  function begin({ id }: Attempt, gated: boolean): OperationTransaction<Batch> {
    const writes = new Map<string, unknown>()
    let verdict: OperationVerdict | undefined
    let isOpen = true
    const ask = async () => (verdict ??= gated && live(id) ? 'recorded' : 'claimed')
    const end = () => {
      isOpen = false
    }
    return {
      tx: {
        put(key, value) {
          if (!isOpen || verdict === 'recorded') throw new OnceError('NOT_A_TRANSACTION', 'The batch has ended')
          writes.set(key, value)
        },
      },
      get isAsked() {
        return verdict !== undefined
      },
      conflict: undefined,
      ask,
      // #region commit
      async commit(record) {
        end()
        if ((await ask()) === 'recorded') return 'refused'
        // From here on, one atomic batch with the record first.
        if (record && live(id)) return 'exists'
        if (record) records.set(id, { record, atMs: nowMs() })
        for (const [key, value] of writes) data.set(key, value)
        return 'committed'
      },
      // #endregion
      now: async () => new Date(nowMs()),
      untouched: async () => true,
      async rollback() {
        end()
        return 'rolledBack'
      },
      abort: end,
    }
  }

  // #region store
  return {
    name: 'batch',
    traits: { exclusive: false, asksFirst: true, provesNoCommit: false, expiresItself: true },
    operations: {
      openGuarded: async (attempt, { gated }) => begin(attempt, gated),
      lookup: async (id) => live(id),
      running: async () => false,
      async verifyCommit({ id, token }) {
        const record = live(id)
        return record ? (record.token === token ? 'committed' : 'other') : 'unresolved'
      },
      failureOf: () => 'other',
      purge: async () => ({ removed: 0, erased: 0, after: undefined }),
      overdueMs: async () => 0,
    },
    migrate: async () => ({ schema: 'batch', dryRun: false, before: null, after: null, steps: [] }),
    check: async () => {},
  } satisfies PartialStore<Batch>
  // #endregion
}
