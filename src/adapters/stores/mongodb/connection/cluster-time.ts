/**
 * Cluster time: makes the snapshot of a transaction include all that was confirmed before, through any mongos.
 *
 * A router takes a snapshot at the last time that it has heard of, which can be seconds old. `listDatabases` makes it ask every
 * shard, needs no right, and is in the Stable API. The session carries the answer's time to the router of its transaction.
 *
 * @module
 */

import { detached } from '../../../../shared/detach-async-context.ts'
import type { Reporter } from '../../../../shared/reporter.ts'
import { bounded } from '../../../../shared/waiting.ts'
import type { Document, DriverDb, MongoSession } from '../driver-types.ts'
import { nameOf } from './classify.ts'
import { placeOf } from './errors.ts'

const WAIT_MS = 3_000
/** While a shard is silent. Without any wait, the first work after its return would be refused. */
const SILENT_WAIT_MS = 100
/** The driver accepts a cluster time only with these types, whatever the client's own options say. */
const OPTIONS = { readPreference: 'primary', raw: false, promoteBuffers: false } as const

interface Source {
  readonly db: DriverDb
  readonly answerTimeoutMs: number
}

type Answer = { readonly time: Document } | { readonly cause: string }
const NO_ANSWER: Answer = { cause: 'no answer in time' }

export class ClusterTime {
  /** Set by the check of the deployment. The primary of a replica set always knows the newest time. */
  isSharded = false
  reporter: Reporter | undefined
  readonly #source: Source
  #last: Promise<unknown> = Promise.resolve()
  /** Callers share only a command that is not sent yet: an earlier one may have passed a shard before its last write. */
  #next: Promise<Answer> | undefined
  #isSilent = false

  constructor(source: Source) {
    this.#source = source
  }

  /** Call it before the first call in `session`. False if the snapshot may still lack confirmed writes. */
  async catchUp(session: MongoSession): Promise<boolean> {
    if (!this.isSharded) return true
    const { db, answerTimeoutMs } = this.#source
    this.#next ??= detached(() => this.#last.then(() => this.#ask(db)))
    this.#last = this.#next
    // The caller's time limit also covers its first call.
    const waited = await bounded(this.#next, Math.min(this.#isSilent ? SILENT_WAIT_MS : WAIT_MS, answerTimeoutMs / 2))
    const answer = waited.kind === 'done' ? waited.value : NO_ANSWER
    const place = placeOf(db.databaseName)
    if ('time' in answer) {
      const gossiping = session as MongoSession & { advanceClusterTime(time: Document): void }
      gossiping.advanceClusterTime(answer.time)
      this.reporter?.recovered('shard-silent', `All shards of ${place} answer again`)
      return true
    }
    this.#isSilent = true
    this.reporter?.failed(
      'shard-silent',
      `Not every shard of ${place} answers listDatabases (${answer.cause}), so handlers may miss recent writes. ` +
        'Work that refuses, writes nothing or misses a document fails with STORE_UNAVAILABLE (503), and is not stored. Check the shards',
    )
    return false
  }

  async #ask({ client }: DriverDb): Promise<Answer> {
    this.#next = undefined
    const maxTimeMS = this.#source.answerTimeoutMs
    try {
      const asking = client.db('admin').command({ listDatabases: 1, nameOnly: true, maxTimeMS }, OPTIONS)
      const answer = await bounded(asking, maxTimeMS)
      if (answer.kind !== 'done') return NO_ANSWER
      this.#isSilent = false
      return { time: answer.value['$clusterTime'] as Document }
    } catch (error) {
      return { cause: nameOf(error) }
    }
  }
}
