/**
 * Replaced partitions: notices a topic that was created again under a running consumer. If the new one has outgrown the consumer's
 * offset, both clients go on there without a sign.
 *
 * In one log, the first offset after a fixed time never falls. In a new log it is 0. That is certain enough to move the offsets back.
 * A crash before the look, and new records with old times, are only reported: by ./topic-ids.ts, or by ./partition-ends.ts.
 *
 * @module
 */

import { optional, withAdmin } from './admin.ts'
import type { Admin, TopicPartition } from './client.ts'
import type { SourceSettings } from './options.ts'
import { offsetsAt, steadyOffsetsAt } from './start-offset.ts'

interface Known {
  readonly atMs: number
  readonly offsets: Readonly<Record<number, number>>
}

/** A partition that the reader owns. */
interface Read extends TopicPartition {
  readonly next: number
}

/** It outlasts the readers of a subscription, because one of them may have committed an old offset to the new topic. */
export class ReplacedPartitions {
  readonly #settings: SourceSettings
  readonly #known: Map<string, Known> = new Map()

  constructor(settings: SourceSettings) {
    this.#settings = settings
  }

  /** Empty if Kafka does not answer. It returns a partition again until its topic is forgotten. */
  async among<One extends Read>(all: readonly One[], signal: AbortSignal): Promise<One[]> {
    const look = async (admin: Admin) => {
      const replaced: One[] = []
      for (const topic of new Set(all.map((one) => one.topic)))
        replaced.push(
          ...(await this.#look(
            admin,
            topic,
            all.filter((one) => one.topic === topic),
          )),
        )
      return replaced
    }
    return all.length === 0 ? [] : ((await optional(() => withAdmin(this.#settings, signal, look))) ?? [])
  }

  forget(topic: string): void {
    this.#known.delete(topic)
  }

  async #look<One extends Read>(admin: Admin, topic: string, all: readonly One[]): Promise<One[]> {
    const known = this.#known.get(topic)
    const hadRecords = ({ partition }: One) => (known?.offsets[partition] ?? 0) > 0
    const now = known !== undefined && all.some(hadRecords) ? await offsetsAt(admin, topic, known.atMs) : {}
    const replaced = all.filter((one) => hadRecords(one) && now[one.partition] === 0)
    if (replaced.length === 0 && (known === undefined || all.some((one) => one.next > 0 && !hadRecords(one))))
      this.#known.set(topic, await offsetsNow(admin, topic))
    return replaced
  }
}

async function offsetsNow(admin: Admin, topic: string): Promise<Known> {
  const atMs = Date.now() + 1
  return { atMs, offsets: await steadyOffsetsAt(admin, topic, atMs) }
}
