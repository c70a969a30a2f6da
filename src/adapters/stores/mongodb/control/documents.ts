/**
 * The document of a kind or a consumer that all processes must treat alike.
 *
 * @module
 */

import { type HoldCause, SHARED } from '../../../../contracts/store/job/limits.ts'
import type { ControlPart } from '../../../../contracts/store/pauses-and-limits.ts'
import { NOW } from '../connection/expressions.ts'
import type { Document } from '../driver-types.ts'
import { type CollectionDeclaration, PREFIX } from '../schema/collection-declaration.ts'

export const CONTROL_FORMAT = 1

export interface ControlDocument {
  /** `controlId`. */
  readonly _id: string
  readonly format: number
  /** The hold of a scope has a document of its own, whose `_id` is `holdId`, and whose `name` is the kind. */
  readonly part: ControlPart | 'scope'
  readonly name: string
  /** Paused while this is in the future. A resume removes these four fields. */
  readonly pausedUntil?: Date
  readonly pausedAt?: Date
  readonly actor?: string
  readonly reason?: string
  /** The next turn of a limited kind, and the part of a millisecond that a date cannot hold. */
  readonly nextAt?: Date
  readonly nextFraction?: number
  readonly running?: readonly Place[]
  /** The versions that the last claim has asked for. */
  readonly versions?: readonly number[]
  /** The limit that the last claim has brought, and the scope in which it ended. */
  readonly perScope?: number | null
  readonly lastScope?: string | undefined
  /** The times between two turns that it has brought: of the kind, and of each scope. */
  readonly everyMs?: number | undefined
  readonly scopeEveryMs?: number | null
  /** Changes with the eight fields above. */
  readonly revision?: string
  /** A tenant may have numbers of its own (../job/tenants.ts). */
  readonly hasTenants?: true
  /** Facts about the code of the kind. */
  readonly notes?: readonly string[]
  /** A provider's `Retry-After`. */
  readonly hold?: HoldCause & { readonly until: Date }
  /** The shared limit that the kind's last claim has used, and the time of that claim (../job/shares.ts). */
  readonly shares?: string
  readonly sharedAt?: Date
  /** `sinceMs` of its `Share`, if that claim had a slot but no turn. */
  readonly waitsSinceMs?: number | null
}

/** Taken while its job has a live lease. Before that it is reserved: until `until`, while the job still has `token`. */
export interface Place {
  readonly id: string
  readonly token: string
  readonly until: Date
  /** Absent if release 0.4.0 has written it. */
  readonly scope?: string
}

export const CONTROLS: CollectionDeclaration<ControlDocument> = { name: `${PREFIX}control`, indexes: [] }

export const controlId = (part: ControlPart, name: string): string => `${part} ${name}`

export const holdId = (kind: string, scope: string): string => `scope ${kind} ${scope}`

/** An expression. */
export const IS_PAUSED: Document = { $gt: ['$pausedUntil', NOW] }

/** A filter that leaves out the controls of shared limits. */
export const IS_NOT_SHARED: Document = { name: { $not: { $regex: `^${SHARED}` } } }
