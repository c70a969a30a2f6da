/**
 * Slots: how many handlers run in a worker, in total and of each kind, and what the next claim may ask for.
 *
 * @module
 */

import type { ClaimableKind } from '../../../contracts/store/job/job-store.ts'
import type { ClaimLimit } from '../../../contracts/store/job/limits.ts'
import { controlName } from '../../claim/limits.ts'
import { finishingKind } from '../../operation/unfinished-request-data.ts'
import type { DefinedKind } from '../kind.ts'
import { claimLimit } from '../kind-options/limit.ts'

/** The arguments of one claim. */
export interface Wanted {
  readonly kinds: readonly ClaimableKind[]
  readonly limit: number
  /** The room of one kind has made `limit` smaller than the number of free slots. */
  readonly isNarrowed: boolean
}

export class Slots {
  claimable: readonly ClaimableKind[] = []
  readonly max: number
  /** Free slots of each kind that has its own `concurrency`. */
  readonly #rooms: Map<string, number> = new Map()
  #mayRest: readonly DefinedKind<never>[] = []
  readonly #usedBy: Map<string, number> = new Map()
  /** Jobs whose slots other kinds may use. Their own kind may not, or it would fill the worker with waiting jobs. */
  readonly #lenders: Set<object> = new Set()
  #used = 0

  constructor(max: number) {
    this.max = max
  }

  /** Running jobs keep their slots. */
  setKinds(kinds: readonly DefinedKind<never>[]): void {
    const max = this.max
    this.#rooms.clear()
    this.#mayRest = kinds.filter(({ isResting }) => isResting !== undefined)
    const limits = new Map<string, ClaimLimit>()
    this.claimable = kinds.flatMap(({ name, handlers, concurrency = max, settings }) => {
      const { leaseMs, claimsMax, headStartMs } = settings
      if (concurrency < max) this.#rooms.set(name, concurrency - (this.#usedBy.get(name) ?? 0))
      // With `claimsMax: 1` a crash must park the job, so its claim has to count from the start.
      const isPlain = settings.limit === undefined && (settings.batch?.max ?? 1) === 1
      const mayPrefetch = concurrency >= max && claimsMax > 1 && isPlain
      // A cancelled job has its version negated.
      const versions = [...handlers.keys()].flatMap((version) => [version, -version])
      const own = settings.limit && claimLimit(name, versions, settings.limit)
      const limit = own && limits.getOrInsert(own.name, own)
      return versions.flatMap((version) =>
        [name, finishingKind(name)].map((kind) => ({
          kind,
          version,
          leaseMs,
          claimsMax,
          mayPrefetch,
          limit,
          headStartMs,
        })),
      )
    })
  }

  get used(): number {
    return this.#used
  }

  get free(): number {
    return Math.max(0, this.max - this.#used + this.#lenders.size)
  }

  hasRoom(name: string): boolean {
    return this.free > 0 && (this.#rooms.get(name) ?? 1) > 0
  }

  /** The kinds that have room for more than `above` jobs. Any one of them may get all jobs of the claim. */
  wanted(above: number): Wanted {
    const kinds = this.claimable.filter(({ kind }) => this.#roomOf(kind) > above)
    const room = Math.min(...kinds.map(({ kind }) => this.#roomOf(kind)))
    return { kinds, limit: kinds.length === 0 ? 0 : Math.min(this.free, room), isNarrowed: room < this.free }
  }

  take(kind: string | null): void {
    this.#change(kind, 1)
  }

  leave(kind: string | null): void {
    this.#change(kind, -1)
  }

  lend(job: object): void {
    this.#lenders.add(job)
  }

  takeBack(job: object): void {
    this.#lenders.delete(job)
  }

  #roomOf(kind: string): number {
    const name = definedName(kind)
    if (this.#mayRest.some((one) => one.name === name && one.isResting?.() === true)) return 0
    const left = this.#lenders.size === 0 ? Number.POSITIVE_INFINITY : this.max - (this.#usedBy.get(name) ?? 0)
    return this.#rooms.get(name) ?? left
  }

  #change(kind: string | null, by: number): void {
    this.#used += by
    const name = definedName(kind)
    this.#usedBy.set(name, (this.#usedBy.get(name) ?? 0) + by)
    const room = this.#rooms.get(name)
    if (room !== undefined) this.#rooms.set(name, room - by)
  }
}

/** The name in `once.define` of a stored kind. */
export function definedName(kind: string | null): string {
  return controlName(kind ?? '')
}
