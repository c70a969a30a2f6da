/**
 * Commit decision: decides from a handler's response whether the operation commits, and encodes the response for the record.
 *
 * @module
 */

import {
  type BodyState,
  isFinalStatus,
  keptHeaders,
  META_VERSION,
  REFERENCE_LENGTH_MAX,
  type ResponseMeta,
} from '../../domain/operation/response.ts'
import { encodeResponse } from '../../domain/operation/stored-response.ts'
import { Ending } from '../../domain/operation/work-result.ts'
import { inOwnWords } from '../../shared/error-name.ts'
import { OnceError } from '../../shared/errors.ts'
import { describe } from '../../shared/options.ts'
import type { Policy } from '../policy.ts'
import { type FormSender, storedCookies } from './form-cookies.ts'
import { credentialsOf, type LateCaller } from './late-authentication.ts'
import { headerOf, headOf, mayBeKept, type Produced, type UnstorableReason } from './response.ts'

/**
 * The effect of a status on the operation:
 * - `commit`: the writes count, the answer is stored;
 * - `reject`: the writes are rolled back, the answer is stored by a second short transaction;
 * - `release`: the writes are rolled back and nothing is stored, so that the same key may be sent again;
 * - `unstored`: the writes count, and nothing is stored.
 */
export type Fate = 'commit' | 'reject' | 'release' | 'unstored'

export function fateOf(status: number, policy: Partial<Pick<Policy<unknown>, 'storeIf' | 'commitOn'>>): Fate {
  if (status < 400) return 'commit'
  if (!isRefusal(status)) return 'release'
  const choice = policy.commitOn?.(status)
  if (choice === 'unstored') return choice
  if (!isFinalStatus(status)) return 'release'
  if (choice === true) return 'commit'
  return policy.storeIf === undefined || policy.storeIf(status) ? 'reject' : 'release'
}

export function isStoredStatus(status: number, policy: Parameters<typeof fateOf>[1]): boolean {
  const fate = fateOf(status, policy)
  return fate === 'commit' || fate === 'reject'
}

/** Whether the handler has finished, and refuses the request. Timeout middleware sends a 408 or a 5xx while the handler still runs. */
export function isRefusal(status: number): boolean {
  return status >= 400 && status < 500 && status !== 408
}

/** The sender of the request, and the resource that its handler has named. */
interface Named {
  readonly sender?: FormSender | undefined
  readonly resource?: string | undefined
  readonly late?: LateCaller | undefined
  /** If the caller has already asked `fateOf`. */
  readonly fate?: Fate
}

/**
 * The ending for a handler's answer; undefined = release.
 *
 * @throws {OnceError} RESPONSE_NOT_STORABLE for an answer that cannot be kept, unless the route lets it pass.
 */
export function endingOfResponse<Req>(
  produced: Produced,
  id: string,
  policy: Policy<Req>,
  { sender, resource, late, fate = fateOf(headOf(produced).status, policy) }: Named = {},
): Ending | undefined {
  const { status, headers } = headOf(produced)
  if (fate === 'release' || fate === 'unstored') return undefined
  if (produced.kind === 'unstorable' && !policy.passUnstorable) {
    throw notStorable(produced.reason)
  }
  const credentials = late === 'in-scope' ? credentialsOf(id, sender) : undefined
  const mayReplay = late === undefined || credentials !== undefined
  const whole = produced.kind === 'whole' && policy.keepResponse && mayReplay ? produced.response : undefined
  // The writes of a rejected transaction are rolled back, so its resource does not exist.
  const named = fate === 'commit' || policy.run !== undefined ? resource : undefined
  const reference =
    named ??
    (policy.reference === undefined || produced.kind !== 'whole'
      ? headerOf(headers, 'location')
      : checkedReference(policy.reference(produced.response)))
  const meta: ResponseMeta = {
    http: META_VERSION,
    status,
    body:
      produced.kind === 'unstorable'
        ? produced.reason
        : whole === undefined || late !== undefined
          ? 'not-kept'
          : 'kept',
    ...(reference !== undefined && reference.length <= REFERENCE_LENGTH_MAX ? { reference } : {}),
    ...(policy.authorizeReplay === undefined && late === undefined ? {} : { restricted: true }),
    ...(credentials === undefined ? {} : { credentials }),
  }
  const cookies = policy.form === undefined || sender === undefined ? undefined : storedCookies(headers, id, sender)
  const isNamed = (name: string) => policy.keepHeaders.has(name) && mayBeKept(name)
  const kept =
    whole === undefined
      ? undefined
      : {
          bytes: encodeResponse(
            { status, headers: keptHeaders(headers, isNamed).concat(cookies ?? []), body: whole.body },
            id,
            policy.ring,
          ),
          retentionMs: policy.responseRetentionMs,
        }
  return new Ending(fate === 'commit' ? 'succeeded' : 'rejected', meta, kept)
}

/** Checks the result of the option `reference`. A number would be lost silently. */
function checkedReference(reference: unknown): string | undefined {
  if (reference === undefined || reference === null) return undefined
  if (typeof reference !== 'string')
    throw inOwnWords(new TypeError(`reference returns text, got ${describe(reference)}`))
  return reference
}

export function notStorable(reason: UnstorableReason): OnceError {
  const message = `The response cannot be stored: ${reason}`
  if (reason === 'incomplete') {
    const hint =
      'The operation has succeeded. If `reconcile` finds a call, let it write what the call would have written.'
    return new OnceError('RESPONSE_NOT_STORABLE', 'The response lacks the bytes of a step of an earlier attempt', {
      hint,
    })
  }
  if (reason !== 'too-big') return new OnceError('RESPONSE_NOT_STORABLE', message)
  return new OnceError('RESPONSE_NOT_STORABLE', 'The response cannot be stored: it is larger than responseBytesMax', {
    hint: "Raise that option of the route, or set `unstorable: 'pass'`; retries then do not get this response.",
  })
}

/** Reads the stored object; undefined if the record was not made by a route. */
export function metaOf(outcome: unknown): ResponseMeta | undefined {
  if (typeof outcome !== 'object' || outcome === null || !('http' in outcome) || outcome.http !== META_VERSION)
    return undefined
  if (!('status' in outcome) || typeof outcome.status !== 'number') return undefined
  const reference = 'reference' in outcome && typeof outcome.reference === 'string' ? outcome.reference : undefined
  const body = 'body' in outcome ? (outcome.body as BodyState) : 'not-kept'
  return {
    http: META_VERSION,
    status: outcome.status,
    body,
    ...(reference === undefined ? {} : { reference }),
    ...('eventType' in outcome ? { eventType: String(outcome.eventType) } : {}),
    ...('restricted' in outcome ? { restricted: true } : {}),
    ...('credentials' in outcome ? { credentials: String(outcome.credentials) } : {}),
  }
}
