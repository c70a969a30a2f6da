/**
 * Store contract: traits, the ways in which a database differs from PostgreSQL. The flows and the conformance cases read them.
 *
 * @module
 */

/** A trait that a store leaves out has PostgreSQL's value. */
export interface StoreTraits {
  /**
   * A transaction holds its key or mark from its verdict on, so a concurrent duplicate is `busy`. If false, concurrent
   * duplicates may all run, and all but one end as `exists` or `refused`. Default true.
   */
  readonly exclusive?: boolean | undefined
  /** While an attempt runs, another payload under its key gets the verdict `otherPayload`. Default true. */
  readonly detectsOtherPayload?: boolean | undefined
  /** `operations.running` sees the attempts of other processes. If false, it returns false. Default true. */
  readonly showsRunning?: boolean | undefined
  /** One transaction can apply several messages, as `handleBatch` needs. Default true. */
  readonly batches?: boolean | undefined
  /** `verifyCommit` can return `notCommitted`. If false, a lost commit without a record is tried again. Default true. */
  readonly provesNoCommit?: boolean | undefined
  /** The database deletes expired records and marks by itself, so a purge may find none. Default false. */
  readonly expiresItself?: boolean | undefined
  /** The question cannot travel with the work's first statement, so every flow awaits `ask` before the work. Default false. */
  readonly asksFirst?: boolean | undefined
  /**
   * Two writers of one row do not wait for each other: one of them ends as a conflict. Operations, steps and messages then
   * try again until their time limit has passed, and only later conflicts use up attempts. Default false.
   */
  readonly conflictsAtOnce?: boolean | undefined
  /**
   * Only one partition is atomic, so callers must name it; other stores refuse a `partition`. The library's own records and
   * probes, and the conformance cases, come without one: the store then chooses it from the id. Its only
   * further parts can be `outbox` and `inbox`. Default false.
   */
  readonly partitioned?: boolean | undefined
  /** @internal The transactions that the store runs at once. Default: no limit. */
  readonly transactionsMax?: number | undefined
}
