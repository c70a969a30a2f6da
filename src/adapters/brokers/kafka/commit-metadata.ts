/**
 * Commit metadata: the text that Kafka keeps with each of our offsets. It says which topic the reader took itself to be in, so the next
 * reader notices an old offset in a topic that was created again, also without a database.
 *
 * A reset of the offsets has no metadata, which tells it from a consumer that crashed before it copied them.
 *
 * @module
 */

export interface CommitMetadata {
  readonly id?: number | undefined
  /** The partition had records by then. It stands in for the id where the broker has none. */
  readonly sinceMs?: number | undefined
}

const OWN = 'effectively-once'
const FORMAT = /^effectively-once (id|since)=(\d{1,16})$/

export function formatMetadata({ id, sinceMs }: CommitMetadata): string {
  if (id !== undefined) return `${OWN} id=${id}`
  return sinceMs === undefined ? OWN : `${OWN} since=${sinceMs}`
}

export function parseMetadata(metadata: string | null | undefined): CommitMetadata {
  const [, kind, value] = FORMAT.exec(metadata ?? '') ?? []
  if (kind === undefined) return {}
  return kind === 'id' ? { id: Number(value) } : { sinceMs: Number(value) }
}
