/**
 * Ends the sessions of processes whose heartbeat stands still.
 *
 * It never waits for a write. Writes that wait for a dead transaction can hold all write tickets of the server; then no beat
 * is stored, and the living processes look silent too.
 *
 * @module
 */

import type { Reporter } from '../../../../../shared/reporter.ts'
import type { Document } from '../../driver-types.ts'
import { nameOf } from '../classify.ts'
import { type Clients, WRITE_BOUND } from './clients.ts'
import { heartbeats, readSilent, SILENCE_MS_MAX, type Silent } from './documents.ts'
import { mayPass, warnOfDead } from './warnings.ts'

/** After an outage or a jump of the server's clock, a living process has until the last of these looks for its next beat. */
const LOOKS_MIN = 3
/** The looks within which a process of the right user would have ended the sessions, and removed the document. */
const OTHER_USER_LOOKS = 3

interface Suspect extends Silent {
  /** In a row, with the same beat. */
  readonly looks: number
  endedAtLook: number | undefined
}

export class DeadSessions {
  /** As of the last look. */
  raisedMs = 0
  readonly #id: string
  readonly #clients: Clients
  #suspects: Map<string, Suspect> = new Map()

  constructor(id: string, clients: Clients) {
    this.#id = id
    this.#clients = clients
  }

  /** @param isBeating - Whether the server stores the beats of this process. */
  async look(isBeating: boolean, reporter: Reporter | undefined): Promise<void> {
    const overdue = (await this.#read()).filter(
      ({ looks, silentMs, limitMs }) => looks >= LOOKS_MIN && silentMs > limitMs,
    )
    const isStale = ({ silentMs, limitMs }: Suspect) => silentMs > limitMs + SILENCE_MS_MAX
    const due = overdue.filter((one) => one.endedAtLook === undefined && !isStale(one))
    const dead = await this.#deadAmong(due, isBeating)
    const ended = (await this.#end(dead, reporter)) ? dead : []

    // For the sessions of another user, `killSessions` reports success and ends nothing.
    const { user } = this.#clients
    for (const one of overdue.filter(({ looks, endedAtLook }) => endedAtLook === looks - OTHER_USER_LOOKS)) {
      if (one.user !== user) warnOfDead(reporter, one, 'it belongs to another database user')
    }
    const over = [...ended.filter((one) => user !== null && one.user === user), ...overdue.filter(isStale)]
    if (over.length === 0) return
    const $or = over.map(({ _id, beat }) => ({ _id, beat }))
    this.#clients.send((db) => heartbeats(db).deleteMany({ $or }, WRITE_BOUND)).catch(() => {})
  }

  async #read(): Promise<Suspect[]> {
    const before = this.#suspects
    this.#suspects = new Map()
    const { silent, raisedMs } = await this.#clients.send(readSilent)
    this.raisedMs = raisedMs
    for (const one of silent.filter(({ _id }) => _id !== this.#id)) {
      const key = `${one._id} ${one.beat}`
      const { looks = 0, endedAtLook } = before.get(key) ?? {}
      this.#suspects.set(key, { ...one, looks: looks + 1, endedAtLook })
    }
    return [...this.#suspects.values()]
  }

  /**
   * A process whose beat waits in the server gets twice its limit; it may have died since. While beats may be stalled, each
   * look ends only the longer silent half of the rest, because the others may beat again after that.
   */
  async #deadAmong(due: readonly Suspect[], isBeating: boolean): Promise<readonly Suspect[]> {
    if (due.length === 0) return []
    const waiting = await this.#waitingBeats(due).catch((): unknown[] => [])
    const dead = due.filter(({ _id, silentMs, limitMs }) => !waiting.includes(_id) || silentMs > 2 * limitMs)
    return isBeating ? dead : dead.slice(0, Math.ceil(dead.length / 2))
  }

  /** Without further rights, the server shows only those of this user, and mongos only those that it has routed. */
  async #waitingBeats(due: readonly Suspect[]): Promise<unknown[]> {
    const pipeline = [
      { $currentOp: { localOps: true } },
      { $match: { 'command.comment': { $in: due.map(({ _id }) => _id) } } },
      { $group: { _id: '$command.comment' } },
    ]
    const { cursor } = await this.#admin({ aggregate: 1, pipeline, cursor: { batchSize: due.length + 1 } })
    return (cursor as { firstBatch: Document[] }).firstBatch.map(({ _id }) => _id)
  }

  async #end(dead: readonly Suspect[], reporter: Reporter | undefined): Promise<boolean> {
    const killSessions = dead.flatMap(({ sessions }) => sessions)
    let isEnded = true
    try {
      // An empty list would end every session of the user.
      if (killSessions.length > 0) await this.#admin({ killSessions })
    } catch (error) {
      for (const one of dead) warnOfDead(reporter, one, `killSessions failed with ${nameOf(error)}`)
      if (mayPass(error)) return false
      isEnded = false
    }
    for (const one of dead) one.endedAtLook = one.looks
    return isEnded
  }

  #admin(command: Document): Promise<Document> {
    return this.#clients.send((db) => db.client.db('admin').command(command, { readPreference: 'primary' }))
  }
}
