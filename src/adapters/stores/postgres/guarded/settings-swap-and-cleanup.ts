/**
 * Settings swap and cleanup: the sessions of a work's clients on its one connection, and the fate of that connection when the work ends.
 *
 * A rollback undoes settings, roles and temporary tables, so the connection goes back at once: a retry or a stored refusal may
 * need it while a client waits for that answer. After COMMIT they stay. The connection then stays with the client that is still
 * out, so that its clean-up runs there.
 *
 * @module
 */

import { OnceError } from '../../../../shared/errors.ts'
import type { PgClient } from '../connection/driver-types.ts'
import type { SessionUse } from '../transaction/user-handle.ts'
import { Session } from './client-settings.ts'

/** A kept connection that its client has not used for this long is destroyed if others wait for the pool. */
const SILENCE_MS = 250

const PREPARE = /(?:^|;|\*\/)\s*prepare\s/im
const MAKES_OBJECT = /\b(?:prepare|temp|temporary|pg_temp)\b/i

export class Sessions implements SessionUse {
  /** A rollback of one client may have undone the clean-up of another. */
  isInDoubt = false
  /** PREPARE is the one state that outlives a rollback. */
  hasPrepared = false
  readonly #pool: object
  /** A client has asked for it. */
  #mustBeDestroyed = false
  /** Of released clients. Like pg's pool, the next client gets the last one. */
  readonly #idle: Session[] = []
  /** Of clients that have used the connection and are not released. */
  readonly #out = new Set<Session>()
  /** Of the settings that any session has made. */
  readonly #names = new Set<string>()
  /** The session whose settings the server has. */
  #present: Session | undefined
  #kept: { readonly session: Session; readonly client: PgClient; readonly watch: NodeJS.Timeout } | undefined
  #lost: Session | undefined

  constructor(pool: object) {
    this.#pool = pool
  }

  /** @param pool - As in `Session`. */
  take(pool: object | undefined): Session {
    const at = this.#idle.findLastIndex((session) => session.pool === pool)
    return (at < 0 ? undefined : this.#idle.splice(at, 1)[0]) ?? new Session(pool, this.#names)
  }

  /** Its client must be released before the connection can serve others. */
  use(session: Session): void {
    this.#out.add(session)
  }

  /** Called for each statement of the application. */
  note(session: Session, text: string): void {
    if (!MAKES_OBJECT.test(text)) return
    const prepares = PREPARE.test(text)
    this.hasPrepared ||= prepares
    session.hasObjects ||= prepares || /\b(?:create|into)\s+(?:\w+\s+){0,2}(?:temp|temporary|pg_temp)\b/i.test(text)
  }

  /** @param error - As in `release` of the driver, which then destroys the connection. */
  giveBack(session: Session, error: Error | boolean | undefined): void {
    this.#out.delete(session)
    if (this.#kept?.session === session) this.#takeKept()?.release(error || leavesForeignState(session))
    else if (error) this.#mustBeDestroyed = true
    else this.#idle.push(session)
  }

  /** Gives the server the settings of `session`, or those of the work. Returns undefined if it has them already. */
  switchTo(session: Session | undefined, tx: Pick<PgClient, 'query'>): Promise<void> | undefined {
    if (session === this.#present) return undefined
    if (this.#present?.needsSwap === true || session?.needsSwap === true) return this.#swap(session, tx)
    this.#present = session
    return undefined
  }

  end(client: PgClient, isCommitted: boolean): 'free' | 'kept' | 'destroyed' {
    if (this.#mustBeDestroyed) return 'destroyed'
    if (!isCommitted) return this.hasPrepared ? 'destroyed' : 'free'
    if (this.#staysUnclean) return 'destroyed'
    const [session] = this.#out
    if (session === undefined) return 'free'
    // The clean-up of one client would miss the state of another.
    if (this.#out.size > 1 || this.#idle.some(({ hasSettings }) => hasSettings)) return 'destroyed'
    this.#kept = { session, client, watch: setInterval(() => this.#endIfWanted(), SILENCE_MS).unref() }
    return 'kept'
  }

  isKeptFor(session: Session): boolean {
    return this.#kept?.session === session
  }

  /** The work's connection, if it was kept for `session`. The caller releases it. */
  claim(session: Session): PgClient | undefined {
    if (this.#lost === session) throw takenBack()
    return this.isKeptFor(session) ? this.#takeKept() : undefined
  }

  get #staysUnclean(): boolean {
    return this.isInDoubt || this.#idle.some(leavesForeignState)
  }

  async #swap(session: Session | undefined, tx: Pick<PgClient, 'query'>): Promise<void> {
    if (this.#present?.needsSwap === true) await this.#present.swap(tx, 'out')
    this.#present = undefined
    if (session?.needsSwap === true) await session.swap(tx, 'in')
    this.#present = session
  }

  /** A client that is never released must not empty the pool. */
  #endIfWanted(): void {
    const { waitingCount = 0, ending = false } = this.#pool as { waitingCount?: number; ending?: boolean }
    if (waitingCount === 0 && !ending) return
    if (this.#kept?.session.hasState === true) this.#lost = this.#kept.session
    this.#takeKept()?.release(true)
  }

  #takeKept(): PgClient | undefined {
    const kept = this.#kept
    this.#kept = undefined
    clearInterval(kept?.watch)
    return kept?.client
  }
}

/** Without the guarded pool, the state that a library leaves would stay in its own pool, and never reach the users of ours. */
export function leavesForeignState(session: Session): boolean {
  return session.pool !== undefined && session.hasState
}

function takenBack(): OnceError {
  return new OnceError(
    'NOT_A_TRANSACTION',
    'A query was not sent: its client was kept after its request had committed, and lost its session because the pool was empty',
    { hint: 'Release the client when the response has finished, or take it with outside().' },
  )
}
