/**
 * Commit metadata: the text that Kafka keeps with each of our offsets. It says which topic the reader took itself to be in, so the next
 * reader notices an old offset in a topic that was created again, also without a database.
 *
 * A reset of the offsets has no metadata, which tells it from a consumer that crashed before it copied them.
 *
 * @module
 */

/** Where a partition ended at a time. */
export interface End {
  readonly atMs: number
  readonly offset: number
  /** A record that the topic had then, in any of its partitions. */
  readonly record?: KnownRecord | undefined
}

export interface KnownRecord {
  readonly partition: number
  readonly offset: number
  readonly timestamp: number
}

export interface CommitMetadata {
  readonly id?: number | undefined
  /** It stands in for the id where the broker has none. */
  readonly end?: End | undefined
}

const OWN = 'effectively-once'
const FORMAT =
  /^effectively-once (?:id=(\d{1,16})|since=(\d{1,16})(?: end=(\d{1,16}))?(?: record=(\d{1,10}):(\d{1,16})@(\d{1,16}))?)$/

export function formatMetadata({ id, end }: CommitMetadata): string {
  if (id !== undefined) return `${OWN} id=${id}`
  if (end === undefined) return OWN
  const { atMs, offset, record } = end
  const text = `${OWN} since=${atMs} end=${offset}`
  return record === undefined ? text : `${text} record=${record.partition}:${record.offset}@${record.timestamp}`
}

export function parseMetadata(metadata: string | null | undefined): CommitMetadata {
  // A time alone says that the partition had records.
  const [, id, atMs, offset = 1, partition, recordOffset, timestamp] = FORMAT.exec(metadata ?? '') ?? []
  if (id !== undefined) return { id: Number(id) }
  if (atMs === undefined) return {}
  const end = { atMs: Number(atMs), offset: Number(offset) }
  if (timestamp === undefined) return { end }
  const record = { partition: Number(partition), offset: Number(recordOffset), timestamp: Number(timestamp) }
  return { end: { ...end, record } }
}
