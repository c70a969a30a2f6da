/**
 * The document of a kind or a consumer that all processes must treat alike.
 *
 * @module
 */

import type { ControlPart } from '../../../../contracts/store/pauses-and-limits.ts'
import { NOW } from '../connection/expressions.ts'
import type { Document } from '../driver-types.ts'
import { type CollectionDeclaration, PREFIX } from '../schema/collection-declaration.ts'

export const CONTROL_FORMAT = 1

export interface ControlDocument {
  /** `controlId`. */
  readonly _id: string
  readonly format: number
  readonly part: ControlPart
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
  /** Changes with the four fields above. */
  readonly revision?: string
}

/** Taken while its job has a live lease. Before that it is reserved: until `until`, while the job still has `token`. */
export interface Place {
  readonly id: string
  readonly token: string
  readonly until: Date
}

export const CONTROLS: CollectionDeclaration<ControlDocument> = { name: `${PREFIX}control`, indexes: [] }

export const controlId = (part: ControlPart, name: string): string => `${part} ${name}`

/** An expression. */
export const IS_PAUSED: Document = { $gt: ['$pausedUntil', NOW] }
