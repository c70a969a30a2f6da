/** A lane's low-water mark that a test moves by hand. */
import { randomUUID } from 'node:crypto'
import type { LaneLease, NextRead, OutboxStore, PendingRow } from '../../../src/contracts/store/outbox/outbox-store.ts'
import { LowWaterMark } from '../../../src/domain/relay/low-water-mark.ts'
import { withOverrides } from '../../../src/shared/with-overrides.ts'

const LEASE_MS = 600_000
const SETTLED = { history: false, progress: true }

export interface LowWaterMarkScene {
  readonly lowWaterMark: LowWaterMark
  readonly lease: LaneLease
  readonly reading: NextRead
  read(): Promise<readonly PendingRow[]>
  readAfterSettling(): Promise<readonly PendingRow[]>
  payloads(): Promise<string[]>
  /** Quarantines all pending rows, and returns their ids. */
  quarantine(): Promise<string[]>
  /** Publishes messages until the low-water mark is as high as it can be. Returns it, and the last seq. */
  climb(): Promise<{ lowWaterMark: number | undefined; last: number }>
}

/** @param commit - Commits one message to lane 0. */
export async function lowWaterMarkSceneOf(
  store: OutboxStore,
  commit: () => Promise<unknown>,
): Promise<LowWaterMarkScene> {
  const acquired = await store.acquire(0, randomUUID(), LEASE_MS)
  if (acquired.kind !== 'acquired') throw new Error(`the lane is ${acquired.kind}`)
  const { lease } = acquired
  let from: number | undefined
  const watched = withOverrides(store, {
    read(...given) {
      from = given[5]
      return store.read(...given)
    },
  })
  const lowWaterMark = new LowWaterMark(watched, lease)
  const reading = { inFlight: [], limit: 100, bytesMax: 1_000_000 }
  const read = async () => (await lowWaterMark.read(reading)).rows
  return {
    lowWaterMark,
    lease,
    reading,
    read,
    payloads: async () => (await read()).map(({ payload }) => payload),
    async quarantine() {
      const rows = await read()
      const failures = rows.map(({ seq }) => ({ seq, reason: 'invalid' as const, error: 'too large', stopsKey: false }))
      await store.quarantine(lease, LEASE_MS, failures)
      return rows.map(({ id }) => id)
    },
    async climb() {
      let last = 0
      for (let round = 0; round < 3; round++) {
        await commit()
        const seqs = (await read()).map(({ seq }) => seq)
        await store.settle(lease, LEASE_MS, seqs, SETTLED)
        last = Math.max(last, ...seqs)
        await lowWaterMark.look()
      }
      await read()
      await read()
      return { lowWaterMark: from, last }
    },
    readAfterSettling: async () =>
      (await lowWaterMark.readAfter((next) => store.settleAndRead(lease, LEASE_MS, [], SETTLED, next), reading)).rows,
  }
}
