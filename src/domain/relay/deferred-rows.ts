/**
 * Deferred rows: rows that wait for an answer to another message, usually of their own topic. Only their seq is kept, so
 * the lane reads past any number of them without a write. After that answer they are read again.
 *
 * @module
 */

interface Skipped {
  readonly seqs: number[]
  readonly keys: Set<string>
  isAnswered: boolean
}

export class SkippedRows {
  /** By the topic that they wait for. */
  readonly #byTopic: Map<string, Skipped> = new Map()
  readonly #topicByKey: Map<string | null, string> = new Map()
  #size = 0

  get size(): number {
    return this.#size
  }

  get topics(): Iterable<string> {
    return this.#byTopic.keys()
  }

  /** The topic for which an earlier row of the key was skipped. Later rows must be skipped with it (I8). */
  topicOf(orderingKey: string | null): string | undefined {
    return this.#size === 0 ? undefined : this.#topicByKey.get(orderingKey)
  }

  add(topic: string, seq: number, orderingKey: string | null): void {
    const skipped = this.#byTopic.get(topic) ?? { seqs: [], keys: new Set(), isAnswered: false }
    this.#byTopic.set(topic, skipped)
    skipped.seqs.push(seq)
    this.#size += 1
    if (orderingKey === null) return
    skipped.keys.add(orderingKey)
    this.#topicByKey.set(orderingKey, topic)
  }

  answered(topic: string): void {
    const skipped = this.#size === 0 ? undefined : this.#byTopic.get(topic)
    if (skipped !== undefined) skipped.isAnswered = true
  }

  /** Removes and returns the rows whose topic was answered or has nothing in flight. */
  takeAnswered(isIdle: (topic: string) => boolean): Pick<Skipped, 'seqs' | 'keys'>[] {
    const answered = [...this.#byTopic].filter(([topic, { isAnswered }]) => isAnswered || isIdle(topic))
    return answered.map(([topic, skipped]) => {
      this.#byTopic.delete(topic)
      this.#size -= skipped.seqs.length
      for (const key of skipped.keys) this.#topicByKey.delete(key)
      return skipped
    })
  }
}
