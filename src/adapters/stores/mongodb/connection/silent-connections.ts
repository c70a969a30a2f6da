/**
 * Silent connections: cuts the connections of a client that wait for an answer which will never come.
 *
 * The driver's monitor needs up to 40 seconds to do that, and never does it while its own connection lives. A time limit would
 * also cut long operations, so this asks the server over a new connection which operations it runs. After the first cut, the
 * driver drops its idle connections and restarts its monitor by itself.
 *
 * It counts ticks instead of reading the clock, because a process that was blocked has not read its sockets.
 *
 * @module
 */

import { reportChangedLibrary } from '../../../../shared/changed-library-warning.ts'
import { detached } from '../../../../shared/detach-async-context.ts'
import { bounded, pause } from '../../../../shared/waiting.ts'
import type { DriverDb } from '../driver-types.ts'
import { classify } from './classify.ts'
import { type DriverConnection, idOf, type TopologyClient, trafficOf, waitingOn } from './driver-connections.ts'
import { copyOf } from './heartbeat/clients.ts'

const TICK_MS = 1_000
/** A connection that the driver would not use again is doubted sooner, so that all waits of one outage end together. */
const SILENT_TICKS = { usual: 9, outdated: 2 }
const ANSWER_MS = 3_000
const ASKER = { serverSelectionTimeoutMS: ANSWER_MS, connectTimeoutMS: ANSWER_MS, socketTimeoutMS: ANSWER_MS }
/** A user needs no right to see its own operations. An idle transaction would show the connection that it used last. */
const RUNNING = {
  aggregate: 1,
  pipeline: [
    { $currentOp: { localOps: true, idleSessions: false } },
    { $group: { _id: null, ids: { $addToSet: '$connectionId' } } },
  ],
  cursor: {},
}

const watched = /* @__PURE__ */ new WeakSet<object>()

/** Watches until the client is closed. */
export function watchSilentConnections({ client }: DriverDb): void {
  if (watched.has(client)) return
  watched.add(client)
  const watch = new SilentConnections(client)
  const look = () => {
    try {
      if (watch.look()) return
      watched.delete(client)
    } catch {
      reportChangedLibrary("MongoDB's driver has changed its connections, so a silent one is noticed late")
    }
    clearInterval(timer)
  }
  const timer = detached(() => setInterval(look, TICK_MS).unref())
}

class SilentConnections {
  readonly #client: TopologyClient
  readonly #asked = new Set<string>()
  #silences = new Map<DriverConnection, { readonly bytes: string; ticks: number }>()

  constructor(client: TopologyClient) {
    this.#client = client
  }

  /** False if the client is closed. */
  look(): boolean {
    const { topology } = this.#client
    const before = this.#silences
    this.#silences = new Map()
    for (const [address, server] of topology?.s?.servers ?? []) {
      const silent = waitingOn(server).filter((connection) => {
        const bytes = trafficOf(connection)
        const known = before.get(connection)
        const silence = known?.bytes === bytes ? known : { bytes, ticks: -1 }
        this.#silences.set(connection, silence)
        silence.ticks += 1
        const isOutdated = Number(connection.generation) < Number(server.pool?.generation)
        return silence.ticks >= (isOutdated ? SILENT_TICKS.outdated : SILENT_TICKS.usual)
      })
      if (silent.length === 0 || this.#asked.has(address)) continue
      this.#asked.add(address)
      void this.#cutDead(address, silent)
        // The server refuses the question, which is asked again only after another silence.
        .catch(() => this.#silences.clear())
        .finally(() => this.#asked.delete(address))
    }
    return topology?.isConnected() === true
  }

  async #cutDead(address: string, silent: readonly DriverConnection[]): Promise<void> {
    const traffic = silent.map(trafficOf)
    const running = await this.#runningAt(address)
    if (running === undefined && !this.#isReplaced(address)) return
    // An operation may just have ended, and its answer be on the way.
    await pause(TICK_MS)
    for (const [index, connection] of silent.entries()) {
      if (trafficOf(connection) !== traffic[index]) continue
      if (running?.includes(idOf(connection)) === true) this.#silences.delete(connection)
      else connection.socket?.destroy()
    }
  }

  /** The ids of the connections that the server works for. Undefined if it does not answer. */
  async #runningAt(address: string): Promise<number[] | undefined> {
    const asker = copyOf(this.#client, ASKER, address)
    try {
      const answer = await bounded(asker.db('admin').command(RUNNING), ANSWER_MS)
      if (answer.kind !== 'done') return undefined
      const { firstBatch } = answer.value['cursor'] as { readonly firstBatch: readonly [{ readonly ids: unknown[] }] }
      return firstBatch[0].ids.map(Number)
    } catch (error) {
      if (classify(error) === 'connection') return undefined
      throw error
    } finally {
      void asker.close().catch(() => {})
    }
  }

  /** The driver takes a former primary for unknown as soon as it has heard of the new one. */
  #isReplaced(address: string): boolean {
    const { type, servers } = this.#client.topology?.description ?? {}
    return type === 'ReplicaSetWithPrimary' && servers?.get(address)?.type === 'Unknown'
  }
}
