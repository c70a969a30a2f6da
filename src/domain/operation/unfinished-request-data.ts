/**
 * Unfinished request data: the data that an operation of a route or of `once.run` stores while it is unfinished, so that an operator can
 * recognise it and a job can finish it. It is JSON in the column of a job's payload, which every outcome erases.
 *
 * @module
 */

import { FINISHING } from '../../contracts/store/job/limits.ts'
import type { KeyRing } from '../../encryption/key-ring.ts'
import { encryptText } from '../../encryption/text.ts'
import { controlName } from '../claim/limits.ts'

/** The options of a route that a worker needs to store a response. The worker's process may not have the route. */
export interface ResponseRules {
  /** Status for a plain result of the job. */
  readonly status: number
  /** 0: the route stores no responses. */
  readonly keepMs: number
  /** The route has `authorizeReplay`. */
  readonly restricted?: true | undefined
}

export interface CallerRules {
  /** Absent if an earlier release stored the operation. */
  readonly retentionMs?: number | undefined
  /** Absent for `once.run`. */
  readonly response?: ResponseRules | undefined
}

export interface CallerData {
  readonly key?: string | undefined
  /** For the finishing job. */
  readonly payload?: unknown
}

export interface StoredCaller extends CallerRules, CallerData {
  /** The `CallerData` of an encrypted route. */
  readonly encrypted?: string
}

/** The stored kind of an operation that the kind `name` finishes. */
export const finishingKind = (name: string): string => FINISHING + name

/** The reverse of `finishingKind`; undefined for closures and ordinary jobs. */
export function finisherOf(kind: string | null | undefined): string | undefined {
  return kind?.startsWith(FINISHING) === true ? controlName(kind) : undefined
}

export const callerPlace = (id: string): string => `caller ${id}`

export function encodeCaller(id: string, data: CallerData, rules: CallerRules, ring: KeyRing | undefined): string {
  const stored = ring === undefined ? data : { encrypted: encryptText(JSON.stringify(data), callerPlace(id), ring) }
  return JSON.stringify({ ...stored, ...rules })
}

/** Ends an attempt after which no worker may start by itself. A retry of the caller or an operator can still continue. */
export class LeftToCaller extends Error {
  constructor(reason: 'NotBegun' | 'RequestRefused') {
    super('Only a retry of the request continues this operation')
    this.name = reason
  }
}
