/**
 * Topic ids: the database keeps the id of each topic that a group reads. Another id shows every topic that was created again, also after a
 * crash, and whatever the times of its records are.
 *
 * A copy on another cluster has another id too, and its offsets are right. So a new id is only reported, and moves no offset.
 *
 * @module
 */

import type { LogPositions } from '../../../contracts/broker/contract.ts'
import { optional, withAdmin } from './admin.ts'
import type { Admin } from './client.ts'
import type { LostRecords } from './lost-records.ts'
import type { SourceSettings } from './options.ts'

/** The store keeps numbers, and JSON keeps this many bits of one exactly. */
const ID_BITS = 52

export class TopicIds {
  readonly #settings: SourceSettings
  readonly #store: LogPositions | undefined
  /** Saves reading the store at each look. */
  readonly #known: Map<string, number> = new Map()

  constructor(settings: SourceSettings, store: LogPositions | undefined) {
    this.#settings = settings
    this.#store = store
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
        const before = (await this.#store?.reached(name))?.[0] ?? this.#known.get(topic)
        if (before !== undefined && before !== id) await lostRecords.reportOtherTopic(topic)
        signal.throwIfAborted()
        if (before !== id) await this.#store?.reach(name, { 0: id })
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
