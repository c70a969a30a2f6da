/** The set-up of tests of MongoDB's outbox: a fresh store, messages in it, and a broker that records what it accepts. */
import { randomUUID } from 'node:crypto'
import type { ClientSession, Collection, Db } from 'mongodb'
import { mongodb } from '../../../src/adapters/stores/mongodb/index.ts'
import { MESSAGES } from '../../../src/adapters/stores/mongodb/outbox/documents.ts'
import type { Broker, OutgoingMessage, PublishResult } from '../../../src/contracts/broker/contract.ts'
import type { LaneLease, OutboxRow, OutboxStore } from '../../../src/contracts/store/outbox/outbox-store.ts'

/** Longer than any test. */
export const LEASE_MS = 600_000
export const BYTES = 32_000_000
export const SETTLED = { history: false, progress: true }

export interface OutboxScene {
  readonly outbox: OutboxStore
  readonly messages: Collection
  readonly addIn: (session: ClientSession, rows: readonly OutboxRow[]) => Promise<void>
  readonly commit: (rows: readonly OutboxRow[]) => Promise<void>
  readonly own: (lane?: number) => Promise<LaneLease>
  readonly pendingIds: (lane?: number) => Promise<string[]>
}

export function outboxOn(db: Db, answerTimeoutMs = 60_000): OutboxScene {
  const store = mongodb(db, { answerTimeoutMs })
  const { outbox } = store
  const addIn = (session: ClientSession, rows: readonly OutboxRow[]) => store.operations.addIn(session as never, rows)
  return {
    outbox,
    messages: db.collection(MESSAGES.name),
    addIn,
    commit: (rows: readonly OutboxRow[]): Promise<void> =>
      db.client.withSession((session) => session.withTransaction(() => addIn(session, rows))),
    own: async (lane = 0): Promise<LaneLease> => {
      const result = await outbox.acquire(lane, randomUUID(), LEASE_MS)
      if (result.kind !== 'acquired') throw new Error(`lane ${lane} is ${result.kind}`)
      return result.lease
    },
    pendingIds: async (lane = 0): Promise<string[]> =>
      (await outbox.read(lane, [], 1_000, BYTES)).rows.map(({ id }) => id),
  }
}

/** @param refuses - Decides for each publish. */
export function recordingBroker(refuses: (message: OutgoingMessage) => boolean = () => false): {
  readonly broker: Broker
  readonly accepted: OutgoingMessage[]
} {
  const accepted: OutgoingMessage[] = []
  const publish = (message: OutgoingMessage, settled: (result: PublishResult) => void) => {
    const isRefused = refuses(message)
    if (!isRefused) accepted.push(message)
    setImmediate(() => settled(isRefused ? { kind: 'refused', reason: '$queue is full' } : { kind: 'confirmed' }))
  }
  const broker: Broker = {
    name: 'recording',
    openPublisher: () => ({ state: { kind: 'open' }, publish, ready: async () => {}, close: async () => {} }),
  }
  return { broker, accepted }
}
