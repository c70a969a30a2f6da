/**
 * Deadlocks between processes. A transaction that waits long for the lock of another process stores what it waits for and which
 * locks wait with it. A time limit could not tell a deadlock from a slow handler, or from a dead process whose locks end soon.
 *
 * @module
 */

import { randomUUID } from '../../../../shared/crypto.ts'
import type { MongoDatabase } from '../connection/database.ts'
import { fromNow, literals, NOW } from '../connection/expressions.ts'
import { OPERATION_FORMAT, OPERATIONS } from '../operation/documents.ts'

const PREFIX = 'wait:'
const LOOK_MS = 200
/** After this time the wait of a dead process is ignored, and due for the purge. */
const VALID_MS = 2_000

export interface Blocked {
  readonly holds: readonly string[]
  readonly wants: readonly string[]
}

/** The look-out of one wait. Its commands are not awaited, so a slow server does not delay the wait's end. */
export class DeadlockWatch {
  readonly #database: MongoDatabase
  readonly #id: string = PREFIX + randomUUID()
  #lookAtMs: number = performance.now() + LOOK_MS
  #looking: Promise<void> | undefined
  #found: string | undefined

  constructor(database: MongoDatabase) {
    this.#database = database
  }

  /** Returns the lock that this process must give up, if the last look has found one. */
  poll(blocked: () => Blocked): string | undefined {
    const found = this.#found
    this.#found = undefined
    if (performance.now() < this.#lookAtMs || found !== undefined) return found
    const own = blocked()
    if (own.holds.length === 0) return undefined
    this.#lookAtMs = Infinity
    const again = () => void (this.#lookAtMs = performance.now() + LOOK_MS)
    this.#looking = this.#database.answer('looking for a deadlock', () => this.#look(own)).then(again, again)
    return undefined
  }

  end(): void {
    this.#looking?.then(() => this.#database.collection(OPERATIONS).deleteOne({ _id: this.#id })).catch(() => {})
  }

  async #look(own: Blocked): Promise<void> {
    const waits = this.#database.collection(OPERATIONS)
    const fields = { ...literals({ format: OPERATION_FORMAT, token: '', ...own }), purgeAt: fromNow(VALID_MS) }
    await waits.updateOne({ _id: this.#id }, [{ $set: fields }], { upsert: true })
    // Only the wait with the highest id sees the whole circle, so only one gives way.
    const lower = { _id: { $gt: PREFIX, $lt: this.#id }, $expr: { $gt: ['$purgeAt', NOW] } }
    this.#found = lockInCircle(own, await waits.find<Blocked>(lower).toArray())
  }
}

/** A lock of `own` that the holders of its wanted locks wait for, directly or through others. */
export function lockInCircle(own: Blocked, others: readonly Blocked[]): string | undefined {
  const wanted = new Set(own.wants)
  for (const name of wanted) {
    if (own.holds.includes(name)) return name
    for (const { holds, wants } of others) if (holds.includes(name)) for (const next of wants) wanted.add(next)
  }
  return undefined
}
