/**
 * Silent connections: closes the connections of a pool that wait for an answer which will never come.
 *
 * A time limit would also cut the application's long statements. So the server is asked over a new connection, outside the pool,
 * which may be full of dead ones. If it answers, a connection that is still being opened is dead, and so is one for which it runs
 * no statement.
 *
 * Time is counted in looks, so a process that was frozen first reads what has arrived meanwhile.
 *
 * @module
 */

import { connectionChecks } from '../../../../shared/connection-checks.ts'
import { detached } from '../../../../shared/detach-async-context.ts'
import { backgroundPause } from '../../../../shared/fake-timer-safe-waits.ts'
import { memberOf } from '../../../../shared/unknown-values.ts'
import type { PgResult, PgStatement } from './driver-types.ts'
import { statements } from './failover.sql.ts'

const LOOK_MS = 1_000
/** Asking takes two more. It begins before the default `answerTimeoutMs` ends, so the session of a lost COMMIT is ended too. */
const SILENT_LOOKS = 8
const ASKING_MS = 6_000

/** The members of a `net.Socket`. That of another runtime may lack them, and is then never cut. */
export interface DriverSocket {
  readonly bytesRead?: number
  readonly readableFlowing?: boolean | null
  destroy(): unknown
}

export interface Wait {
  readonly socket: DriverSocket | undefined
  /** The id that the connection got at its login. */
  readonly pid: number | 'connecting'
  /** If destroying the socket is not enough. */
  readonly cut?: () => void
}

/** A connection outside the pool. */
export interface Asker {
  /** As in `Wait`. Known after the first answer. */
  readonly pid: unknown
  query(statement: PgStatement): Promise<PgResult>
  close(): void
}

export interface WatchedPool {
  readonly isEmpty: boolean
  waits(): readonly Wait[]
  openAsker(): Asker
}

interface Silence extends Wait {
  readonly progress: string
  looks: number
}

export class SilentConnections {
  readonly #pool: WatchedPool
  readonly #onCut: () => void
  #silences: Silence[] = []
  #isWatching = false
  #isAsking = false

  constructor(pool: WatchedPool, onCut: () => void) {
    this.#pool = pool
    this.#onCut = onCut
  }

  /** Watches until the pool has no connection. If the driver's internals make it fail, it stays off. */
  watch(): void {
    if (this.#isWatching || !connectionChecks.isOn) return
    this.#isWatching = true
    detached(() => this.#lookUntilEmpty()).catch(() => {})
  }

  async #lookUntilEmpty(): Promise<void> {
    do {
      await backgroundPause(LOOK_MS)
      this.#look()
      if (!this.#isAsking && this.#suspects.length > 0) void this.#ask()
    } while (!this.#pool.isEmpty)
    this.#isWatching = false
  }

  #look(): void {
    const before = new Map(this.#silences.map((silence) => [silence.socket, silence]))
    this.#silences = this.#pool.waits().flatMap((wait) => {
      const progress = progressOf(wait.socket)
      if (progress === undefined) return []
      const known = before.get(wait.socket)
      return known?.progress === progress
        ? Object.assign(known, { looks: known.looks + 1 })
        : { ...wait, progress, looks: 0 }
    })
  }

  get #suspects(): Silence[] {
    return this.#silences.filter(({ looks }) => looks >= SILENT_LOOKS)
  }

  /** Never rejects. Without an answer nothing is cut, and the next look asks again. */
  async #ask(): Promise<void> {
    this.#isAsking = true
    let asker: Asker | undefined
    try {
      asker = this.#pool.openAsker()
      await Promise.race([this.#cutDead(asker, this.#suspects), backgroundPause(ASKING_MS)]).finally(() =>
        asker?.close(),
      )
    } catch {
      // A server that refuses connections must not get one each second.
      await backgroundPause(2 * LOOK_MS)
    }
    this.#isAsking = false
  }

  async #cutDead(asker: Asker, first: readonly Silence[]): Promise<void> {
    // A pooler serves its clients in turn, so after this answer no suspect waits in its queue.
    await asker.query(statements('').ping())
    await backgroundPause(LOOK_MS)
    const suspects = new Set([...first, ...this.#suspects])
    const server = (await asker.query(statements('').sessions())).rows[0] ?? {}
    // An answer may be on its way. Node.js reads its sockets between two timers, however late they are.
    await backgroundPause(LOOK_MS / 2).then(() => backgroundPause(LOOK_MS / 2))
    const isDirect = Number(server['own']) === asker.pid
    const dead = [...suspects].filter(
      (one) => one.progress === progressOf(one.socket) && !mayWorkFor(one, server, isDirect),
    )
    for (const suspect of suspects) suspect.looks = 0
    if (dead.length === 0) return
    for (const { socket, cut = () => socket?.destroy() } of dead) cut()
    this.#onCut()
    // If only the network has failed, their transactions still hold locks, for which the retries would wait.
    const pids = dead.map(({ pid }) => pid).filter((pid) => pid !== 'connecting')
    if (isDirect) await asker.query(statements('').endSessions({ pids: pids.join(' ') }))
  }
}

function mayWorkFor({ pid }: Wait, server: Record<string, unknown>, isDirect: boolean): boolean {
  if (pid === 'connecting') return false
  // A host name may lead to the primary and a standby in turn.
  if (server['in_recovery'] !== 'false') return true
  // A pooler invents the ids of its clients, so any statement of our role may be this one.
  return isDirect ? String(server['working']).split(' ').includes(String(pid)) : server['any_of_ours'] !== 'false'
}

/** Changes while bytes arrive, or a large statement leaves. Undefined if the application has paused the reading. */
function progressOf(socket: DriverSocket | undefined): string | undefined {
  if (typeof socket?.bytesRead !== 'number' || socket.readableFlowing === false) return undefined
  const tcp = memberOf(socket, '_handle', '_parent') ?? memberOf(socket, '_handle')
  return `${socket.bytesRead} ${Number(memberOf(tcp, 'writeQueueSize') ?? 0)}`
}
