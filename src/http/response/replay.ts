/**
 * Replay: the response to a repeat of a completed request.
 *
 * Order matters: the fingerprint first, then the caller's rights, then decryption. A caller with another payload learns
 * nothing of the outcome (I4), nor does one whose rights were withdrawn (T3).
 *
 * @module
 */

import { ENCRYPTED } from '../../contracts/store/job/step-formats.ts'
import type { OperationRecord } from '../../contracts/store/operation/operation-store.ts'
import type { Engine } from '../../domain/operation/engine.ts'
import { refuseNotApplied, refuseOther } from '../../domain/operation/operation.ts'
import { decodeOutcome } from '../../domain/operation/outcome.ts'
import type { ResponseMeta } from '../../domain/operation/response.ts'
import { decodeResponse, lacksKey } from '../../domain/operation/stored-response.ts'
import { hasKeyOf, isEncrypted, isEncryptedEverywhere } from '../../encryption/text.ts'
import type { Fingerprint } from '../../fingerprint/fingerprint.ts'
import { OnceError } from '../../shared/errors.ts'
import type { Exchange } from '../exchange.ts'
import { awaitHook } from '../hooks.ts'
import type { ReplayMeta } from '../options.ts'
import type { Policy } from '../policy.ts'
import { metaOf } from './commit-decision.ts'
import { readableFor } from './content-encoding.ts'
import { type FormSender, withCookies } from './form-cookies.ts'
import { credentialsOf, signOf } from './late-authentication.ts'
import { plainProblem, problemOf } from './problem.ts'
import { type HeaderList, RECORDED, type WholeResponse } from './response.ts'
import { retentionOfRecord } from './retention-header.ts'
import { leaveSessionUnsaved } from './session-on-replay.ts'

/**
 * The answer to a repeat with this fingerprint.
 *
 * @throws {OnceError} IDEMPOTENCY_KEY_REUSED, SECRET_MISSING, RESULT_UNAVAILABLE, NOT_APPLIED.
 */
export async function replayOf<Tx, Req>(
  engine: Engine<Tx>,
  policy: Policy<Req>,
  exchange: Exchange<Tx, Req>,
  asked: { readonly fingerprint: Fingerprint },
  record: OperationRecord,
  key?: string,
): Promise<WholeResponse> {
  const { request, headers } = exchange
  refuseOther(record, asked.fingerprint, engine.secrets)
  // A job, or an earlier release, has stored its response without looking for a late authentication.
  const isWithheld = policy.lateRoutes.has(policy.warnings.routeOf(exchange)) && signOf(request) > 0
  const rules = isWithheld ? { ...policy, isWithheld } : policy
  const found = await storedAnswer(rules, request, record, key === undefined ? undefined : { key, headers })
  leaveSessionUnsaved(request)
  engine.repeats.add(record.id, 'request', found.kind === 'answer' ? 'repeated' : 'refused')
  switch (found.kind) {
    case 'answer': {
      const addedHeaders = [
        ['cache-control', 'no-store'],
        [policy.replayHeader, 'true'],
        [RECORDED, 'true'],
      ] as const
      const response = await readableFor(headers, found.response)
      return { ...response, headers: [...response.headers, ...addedHeaders, ...retentionOfRecord(record)] }
    }
    case 'forbidden':
      return plainProblem(policy.problems, 403, 'Forbidden', 'You may not see the response to this request.')
    case 'locked':
      throw new OnceError(
        'SECRET_MISSING',
        'The response was encrypted with a key that is not in `encryption.keys` of this route',
      )
    case 'unavailable':
      return unavailable(policy, found.reference, retentionOfRecord(record))
  }
}

/** The stored response of an operation, or the reason why this caller does not get it. */
export type StoredAnswer =
  | { readonly kind: 'answer'; readonly response: WholeResponse; readonly reference: string | undefined }
  | { readonly kind: 'forbidden' }
  /** `locked`: it is there, encrypted with a key that this process does not have. */
  | { readonly kind: 'unavailable' | 'locked'; readonly reference: string | undefined }

/** The part of a route's policy that decides who sees a stored answer, and how it is read. */
export type StoredAnswerRules<Req> = Pick<Policy<Req>, 'authorizeReplay' | 'reconstruct' | 'ring' | 'transaction'> & {
  readonly isWithheld?: boolean
}

/** The outcome of a route's record; undefined for other operations. */
export function responseMetaOf(record: OperationRecord): ResponseMeta | undefined {
  // Skip encrypted outcomes: a job or an operator wrote them, or this process lacks the key.
  return record.outcomeVersion >= ENCRYPTED ? undefined : metaOf(decodeOutcome(record))
}

/** @param sender - Opens the cookies of a form's response, and a response that is bound to its credentials. */
export async function storedAnswer<Req>(
  policy: StoredAnswerRules<Req>,
  request: Req,
  record: OperationRecord,
  sender?: FormSender,
): Promise<StoredAnswer> {
  refuseNotApplied(record)
  const stored = responseMetaOf(record)
  // Without `authorizeReplay`, neither the reference nor `reconstruct` may stand in for a response that was held back.
  const isPrivate = stored?.restricted === true && stored.body !== 'kept' && policy.authorizeReplay === undefined
  const isSameCaller = stored?.credentials !== undefined && stored.credentials === credentialsOf(record.id, sender)
  if ((isPrivate || policy.isWithheld === true) && !isSameCaller) return { kind: 'unavailable', reference: undefined }
  if (stored === undefined)
    return { kind: isLockedHere(record, policy) ? 'locked' : 'unavailable', reference: undefined }
  const meta = replayMeta(record, stored)
  const decision =
    policy.authorizeReplay === undefined ? true : await awaitHook(policy, policy.authorizeReplay(request, meta))
  if (decision === 'receipt') return { kind: 'unavailable', reference: meta.reference }
  // Only `true` allows the replay.
  if (decision !== true) return { kind: 'forbidden' }
  const response = record.response === undefined ? undefined : decodeResponse(record.response, record.id, policy.ring)
  if (response !== undefined) {
    return {
      kind: 'answer',
      response: { ...response, headers: withCookies(response.headers, record.id, sender) },
      reference: meta.reference,
    }
  }
  const answer = await awaitHook(policy, policy.reconstruct?.(meta, request))
  if (answer !== undefined) return { kind: 'answer', response: answer, reference: meta.reference }
  const isLocked = record.response !== undefined && lacksKey(record.response, policy.ring)
  return { kind: isLocked ? 'locked' : 'unavailable', reference: meta.reference }
}

function isLockedHere({ outcome }: OperationRecord, { ring }: Pick<Policy<unknown>, 'ring'>): boolean {
  return isEncrypted(outcome) && isEncryptedEverywhere(outcome) && !hasKeyOf(outcome, ring)
}

function replayMeta(record: OperationRecord, { status, reference }: ResponseMeta): ReplayMeta {
  const scope: unknown = JSON.parse(record.scope)
  return { scope: Array.isArray(scope) ? (scope as string[]) : [], state: record.state, status, reference }
}

function unavailable<Req>(policy: Policy<Req>, reference: string | undefined, headers: HeaderList): WholeResponse {
  const error = new OnceError('RESULT_UNAVAILABLE', 'The response is not stored any more or cannot be read')
  return problemOf(error, policy.problems, { members: reference === undefined ? {} : { resource: reference }, headers })
}
