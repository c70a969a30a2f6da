/**
 * Tenure: the time from taking a client out of the pool to giving it back, and the rules for passing it on meanwhile.
 *
 * While callers wait, a client goes straight to the next one. A transaction can even pass it on as it sends COMMIT. The
 * opening of that heir then leaves in the same packet, so a transaction under load costs one round trip instead of two.
 * Until that COMMIT is answered, the client has two holders. If it hangs, the heir asks for another client after half of
 * its `acquireTimeoutMs`, and gives up after all of it.
 *
 * @module
 */

import type { Line } from '../../waiting/lines.ts'
import type { PgClient } from './handle.ts'
import { maySkipPool } from './wire/stock-pool.ts'
import type { Wire } from './wire/wire.ts'

/** After this time a client goes back to its pool, which may want to replace it (`maxLifetimeSeconds`). */
export const TENURE_MS = 1_000

/** A caller that waits for a client. */
export interface Candidate {
  readonly scope: string
  /** When it began to wait, by `performance.now()`. */
  readonly sinceMs: number
  /** The time limit of its transaction; 0 if it does not open a guarded transaction. */
  readonly limitMs: number
}

/** A transaction that waits for the answer to the previous holder's COMMIT. */
export interface Heir {
  /** Continues on `client` and releases the shared one. False if that is not possible. */
  moveTo(client: PgClient): boolean
  giveUp(error: Error): void
}

type Holder = 'routes or once.transaction' | 'steps of op.transaction' | { readonly consumer: string }

export class Tenure {
  readonly wire: Wire
  /** The scope of the latest holder. */
  scope: string
  /** The line in which its place is counted. */
  line: Line
  /** Set while a transaction runs code of the application. */
  holder: Holder | undefined
  /** Set by a holder that left the client in an uncertain state. The last holder destroys it (B105). */
  broken: Error | undefined
  /** Set while the client has two holders: the heir's `acquireTimeoutMs`, which runs until COMMIT is answered. */
  heirTimer: NodeJS.Timeout | undefined
  /** Set by the heir itself. */
  heir: Heir | undefined
  readonly #pool: object
  readonly #endsAtMs = performance.now() + TENURE_MS

  constructor(wire: Wire, pool: object, scope: string, line: Line) {
    this.wire = wire
    this.#pool = pool
    this.scope = scope
    this.line = line
  }

  get isShared(): boolean {
    return this.heirTimer !== undefined
  }

  /** One of the two holders has left. */
  endSharing(): void {
    clearTimeout(this.heirTimer)
    this.heirTimer = undefined
    this.heir = undefined
  }

  /** Whether any caller may have the client, now that its holder has finished. */
  mayPassWhenDone(): boolean {
    return this.wire.isIdle && this.wire.status === 'I' && this.#mayGoOn(performance.now())
  }

  /** Whether `next` may have the client before the holder's COMMIT is answered. */
  mayPassAtCommit(next: Candidate, acquireTimeoutMs: number): boolean {
    // A COMMIT can wait for a lock, which must not hold up another tenant (R61).
    if (next.scope !== this.scope) return false
    // Only a transaction can be taken back if that wait is too long, and the wait must not use up its own time limit.
    if (next.limitMs < 2 * acquireTimeoutMs) return false
    const nowMs = performance.now()
    // An heir that leaves costs a connection, so the COMMIT gets at least a quarter of the wait before that.
    if (nowMs - next.sinceMs > acquireTimeoutMs / 4) return false
    return !this.isShared && this.#mayGoOn(nowMs)
  }

  #mayGoOn(nowMs: number): boolean {
    return this.broken === undefined && nowMs < this.#endsAtMs && maySkipPool(this.#pool)
  }
}
