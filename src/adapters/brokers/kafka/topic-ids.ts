/**
 * Topic ids: the database keeps the id of each topic that a group reads, and so do its commits. Another id shows every topic that was
 * created again, also after a crash, and whatever the times of its records are.
 *
 * A copy on another cluster has another id too, and its offsets are right. So a new id is only reported, and moves no offset.
 *
 * @module
 */

import type { LogPositions } from '../../../contracts/broker/contract.ts'
import { optional, withAdmin } from './admin.ts'
import type { Admin, Commit } from './client.ts'
import { parseMetadata } from './commit-metadata.ts'
import type { LostRecords } from './lost-records.ts'
import type { SourceSettings } from './options.ts'

/** The store keeps numbers, and JSON keeps this many bits of one exactly. */
const ID_BITS = 52

export class TopicIds {
  readonly #settings: SourceSettings
  readonly #store: LogPositions | undefined
  /** Saves reading the store at each look. */
  readonly #known: Map<string, number> = new Map()
  /** By topic: the ids in the group's commits, for a store that keeps none. */
  readonly #committed: Map<string, Set<number>> = new Map()

  constructor(settings: SourceSettings, store: LogPositions | undefined) {
    this.#settings = settings
    this.#store = store
  }

  /** For a commit. */
  of(topic: string): number | undefined {
    return this.#known.get(topic) ?? [...(this.#committed.get(topic) ?? [])][0]
  }

  learn(commits: readonly Commit[]): void {
    for (const { topic, metadata } of commits) {
      const { id } = parseMetadata(metadata)
      if (id !== undefined) this.#committed.set(topic, (this.#committed.get(topic) ?? new Set<number>()).add(id))
    }
  }

  /** False if Kafka or the database did not answer. The old id stays until the report is stored. */
  async compare(topics: readonly string[], lostRecords: LostRecords, signal: AbortSignal): Promise<boolean> {
    const ask = (admin: Admin) => idsOf(admin, topics)
    const ids = await optional(() => withAdmin(this.#settings, signal, ask))
    try {
      for (const [topic, id] of ids ?? []) {
        if (id === this.#known.get(topic)) continue
        // No topic has a colon in its name.
        const name = `id:${topic} ${this.#settings.group}`
        const stored = (await this.#store?.reached(name))?.[0]
        // A quiet partition keeps the old id after a report, so one commit with the new id is enough.
        const before = stored ?? (this.#committed.get(topic)?.has(id) === true ? id : this.of(topic))
        if (before !== undefined && before !== id) await lostRecords.reportOtherTopic(topic)
        signal.throwIfAborted()
        if (stored !== id) await this.#store?.reach(name, { 0: id })
        this.#known.set(topic, id)
      }
      return ids !== undefined
    } catch {
      return false
    }
  }
}

async function idsOf(admin: Admin, topics: readonly string[]): Promise<ReadonlyMap<string, number>> {
  const ids = new Map<string, number>()
  for (const topic of new Set(topics)) {
    const id = await admin.topicId?.(topic)
    if (id !== undefined && id !== 0n) ids.set(topic, Number(BigInt.asUintN(ID_BITS, id)))
  }
  return ids
}
