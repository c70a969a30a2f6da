/**
 * Rules for a limit that kinds share (../../contracts/store/job/limits.ts). The functions in `shares.functions.sql` are the same rules
 * for PostgreSQL.
 *
 * One claim orders the jobs of its own kinds. Between workers with different kinds, the one whose job has just ended would get every
 * place. So a claim that has a slot but no turn stores since when its first job waits. For `TURN_TAKEN_MS` that kind is the *rival*
 * of each claim that does not ask for it and has only younger jobs.
 *
 * @module
 */

import type { ClaimableKind } from '../../contracts/store/job/job-store.ts'
import { type ClaimLimit, SHARED } from '../../contracts/store/job/limits.ts'
import { rankOf } from './head-starts.ts'
import { controlName } from './limits.ts'

/** The part of one defined kind in a claim with a shared limit. */
export interface Share {
  readonly kind: string
  readonly versions: readonly number[]
  /** The rank of its first due job, less the head start of the kind. */
  readonly sinceMs: number | undefined
}

export function isShared(name: string): boolean {
  return name.startsWith(SHARED)
}

/** The shares in each shared limit of a claim. */
export function sharesOf(
  kinds: readonly ClaimableKind[],
  due: readonly {
    readonly kind: string | null
    readonly dueAtMs?: number | null | undefined
    readonly headStartMs?: number | undefined
  }[],
): Map<ClaimLimit, Share[]> {
  const shares = new Map<ClaimLimit, Share[]>()
  const sharing = kinds.filter(({ limit }) => limit !== undefined && isShared(limit.name))
  for (const [kind, own] of Map.groupBy(sharing, (one) => controlName(one.kind))) {
    const { limit, headStartMs = 0 } = own[0] as ClaimableKind & { readonly limit: ClaimLimit }
    const firstMs = due
      .filter((job) => controlName(job.kind ?? '') === kind)
      .reduce((first, job) => Math.min(first, rankOf(Number(job.dueAtMs), job.headStartMs)), Number.POSITIVE_INFINITY)
    const versions = [...new Set(own.map(({ version }) => version))]
    const sinceMs = Number.isFinite(firstMs) ? firstMs - headStartMs : undefined
    shares.set(limit, [...(shares.get(limit) ?? []), { kind, versions, sinceMs }])
  }
  return shares
}

/** @param waiting - A kind that a claim with the same limit has left waiting, and that is not paused. */
export function isRival(waiting: Omit<Share, 'versions'>, own: readonly Share[]): boolean {
  const isLater = ({ sinceMs = Number.POSITIVE_INFINITY }: Share) => sinceMs > Number(waiting.sinceMs)
  return own.every((share) => share.kind !== waiting.kind && isLater(share))
}

/** Whether a claim's due jobs wait for the limit, and not for a slot. A claim of no job is the question of an idle worker. */
export function waitsForTurn(wanted: number, taken: number, room: number): boolean {
  return wanted === 0 || (taken < wanted && room === 0)
}
