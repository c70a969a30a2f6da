/**
 * Job view: the facts that a store reads for an act on a job, all at one moment. src/domain/act decides from them.
 *
 * Instants are milliseconds since 1970, by the store's clock. A list that the query has not asked for is empty.
 *
 * @module
 */

import type { RefusedState } from '../effect/refused-work.ts'
import type { LeftCause } from '../effect/unaccounted-calls.ts'
import type { StepState } from './step-state.ts'

export interface JobQuery {
  /** For errors, such as "cancelling an operation". */
  readonly doing: string
  /** Absent if the act is only about listed calls. */
  readonly id?: string | undefined
  /** In place of that job, reads the newest run of its key and the unfinished ones. */
  readonly withRuns?: boolean | undefined
  readonly withNewestRun?: boolean | undefined
  /** Reads these steps. */
  readonly steps?: readonly string[] | undefined
  /** Reads every step that is a call. */
  readonly withCalls?: boolean | undefined
  /** Reads the job's entries in the list of unaccounted calls. */
  readonly withListed?: boolean | undefined
  /** Reads the entries with this key, of any job. */
  readonly providerKey?: string | undefined
  /** Reads the acts on the job and on `steps` that are kept for an undo. */
  readonly withActs?: boolean | undefined
  readonly withVersion?: boolean | undefined
  /** The decision holds whatever `owner` is, so a busy job cannot make the act start again and again. */
  readonly ignoresOwner?: boolean | undefined
  /** Set if the act may add a signal, unless the job has so many. */
  readonly signalsMax?: number | undefined
  /** Nothing will be written, so a read-only connection may answer. */
  readonly dryRun?: boolean | undefined
  /** As in `NewJob`. */
  readonly savepointToken?: unknown
}

export interface View {
  /** In the order of their ids. Includes records that have expired. */
  readonly jobs: readonly JobView[]
  /** Of the key with the query's id; that id if the key has no runs. Null if the query has not asked for it. */
  readonly newestRun: string | null
  /** As `EvidenceStore.version`, of the query's id. */
  readonly version: string | null
  /** Oldest first, also those that are accounted for. */
  readonly listed: readonly ListedCall[]
  /** Oldest first. */
  readonly acts: readonly KeptAct[]
  readonly nowMs: number
}

/** The record of a plain transaction has no kind, and zeros. */
export interface JobView {
  readonly id: string
  readonly kind: string | null
  /** Negated if the job is cancelled. */
  readonly version: number
  readonly state: 'processing' | 'unknown' | 'parked' | 'succeeded' | 'rejected'
  /** Its outcome is an operator's, and can still be undone. */
  readonly isProvisional: boolean
  readonly isExpired: boolean
  /** Only its worker knows whether it has begun. */
  readonly isPrefetched: boolean
  readonly startedAtMs: number
  readonly owner: OwnerView
  /** Also true if a step is committing, or if the snapshot may lack one. */
  readonly mayHaveSteps: boolean
  /** As in `NewJob`, or an attempt has ended with `compensates`. */
  readonly compensatesEarly: boolean
  readonly steps: readonly StepView[]
  /** Set while it is listed as refused. */
  readonly refused: RefusedView | null
  /** The run that a redrive has started for this refused job. */
  readonly rerun: string | null
  readonly signals: SignalsView
}

/** The facts that change with each claim and release. */
export interface OwnerView {
  readonly token: string
  readonly fence: number
  readonly claims: number
  readonly failures: number
  readonly isHeld: boolean
  readonly isDue: boolean
}

/** Both only grow. A store compares only whether `count` has reached `signalsMax`, or most of many senders to one job would never win. */
export interface SignalsView {
  readonly count: number
  /** The names of the signals that were answered with `ended` while the job was unfinished. */
  readonly late: readonly string[]
}

export interface RefusedView {
  readonly state: RefusedState
  readonly hasPayload: boolean
  readonly hasNewerRun: boolean
  /** The id of its key. */
  readonly keyId: string
}

export interface StepView {
  readonly name: string
  readonly position: number
  readonly state: StepState
  readonly resultVersion: number
  /** A store may leave out the result of a call. */
  readonly result: string | null
  readonly effect?: CallView | undefined
}

export interface CallView {
  readonly delivery: string
  readonly requestHash: string
  readonly providerKey: string
  /** Keys that were sent before the present one. */
  readonly formerKeys: readonly string[]
  /** No call was made with the present key yet. */
  readonly unused: boolean
  readonly looks: number
  readonly attempts: number
  /** The attempt whose call returned the stored result; null if the result came another way. */
  readonly answeredAttempt: number | null
  readonly evidence: string | null
  /** Of the provider's id in the result. */
  readonly idHash: number | null
  /** The hashes of the ids whose proofs have listed the call. */
  readonly extraHashes: readonly number[]
}

/** An entry in the list of unaccounted calls. */
export interface ListedCall {
  /** Names the entry in a write. */
  readonly ref: string
  /** The operation. */
  readonly id: string
  readonly effect: string
  readonly providerKey: string
  readonly applied: boolean
  readonly cause: LeftCause | null
  /** Null while it waits for a person. */
  readonly accountedAtMs: number | null
}

/** The subject of `effect.resolve` is `ID/NAME`, and that of the others an id. */
export type UndoableJobAct = `operation.${'resolve' | 'redrive' | 'finish'}` | 'effect.resolve'

export interface KeptAct {
  /** Names the act in a write. */
  readonly ref: string
  readonly act: UndoableJobAct
  readonly atMs: number
  /** Null if the job is gone, or was erased. */
  readonly former: FormerView | null
}

/** A job before an act, and its history since. */
export interface FormerView {
  readonly fence: number
  /** The token with which the act has left the job; null if the store has not kept it. */
  readonly token: string | null
  readonly wasHeld: boolean
  readonly wasParked: boolean
  /** Who has resolved the call; null once a provider has confirmed it. */
  readonly actor: string | null
  /** The entries in the history after the act's own, and how many of them are `undone`. */
  readonly laterEvents: number
  readonly laterUndos: number
  /** The act or a later one has listed a call. */
  readonly hasListed: boolean
}
