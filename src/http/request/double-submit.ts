/**
 * Double submit: a request without a key gets one that is made of its fingerprint, and that is kept for seconds only.
 *
 * The window begins at the commit and is counted by the database. A key made of the clock, such as the current ten seconds,
 * would let two clicks fall on both sides of a border.
 *
 * @module
 */

import type { Engine } from '../../domain/operation/engine.ts'
import { storedFingerprint } from '../../fingerprint/stored.ts'
import type { Exchange, RequestBody } from '../exchange.ts'
import type { Policy } from '../policy.ts'
import { routeOf } from '../reports/route-name.ts'
import { InvalidBody } from '../reports/setup-error.ts'
import { type FormEntry, formEntries } from './form-entries.ts'
import { hookBody } from './hook-body.ts'
import { fingerprintOfRequest, type Intent, secretsOfRoute } from './operation-identity.ts'
import { requestHeader } from './read-header.ts'
import { isLikelySecret, MEMBERS_MAX, secretMember } from './sensitive-form-fields.ts'
import { partitionOf } from './store-partition.ts'

export interface DoubleSubmit extends Intent {
  readonly body: RequestBody
}

/** The rules of a route for requests that have such a key. */
export function doubleSubmitPolicy<Req>(policy: Policy<Req>, windowMs: number): Policy<Req> {
  // The second click waits as long as the first may run.
  const waitMs = Math.max(policy.transaction.waitMs, policy.transaction.timeoutMs)
  return {
    ...policy,
    // A browser shows the answer to the second click, and a client without keys knows no 409.
    whenInProgress: 'wait',
    // After "the cart is empty" the customer fills it and sends the same body, and cannot choose a new key.
    storeIf: () => false,
    passUnstorable: true,
    responseRetentionMs: windowMs,
    transaction: { ...policy.transaction, whenInProgress: 'wait', waitMs, retentionMs: windowMs },
  }
}

/** undefined: there is no tenant or the body cannot be compared, so the request runs without protection. */
export async function doubleSubmitIntent<Req>(
  engine: Pick<Engine<unknown>, 'secrets' | 'ring' | 'reporter'>,
  policy: Policy<Req>,
  exchange: Exchange<unknown, Req>,
  tenant: readonly string[] | undefined,
): Promise<DoubleSubmit | 'gone' | undefined> {
  const unprotected = (cause: string): undefined => {
    const message = `${routeOf(policy, exchange)}: doubleSubmitMs does not protect a request ${cause}.`
    engine.reporter.report('double-submit-unprotected', message)
  }
  if (tenant === undefined) {
    return unprotected(
      "for which scope throws or returns no id. Put the guard after authentication, and return the caller's id as a string or an integer",
    )
  }
  try {
    const body = await exchange.peekBody(policy.bodyBytesMax)
    if (body === 'gone') return body
    if (body === 'too-large') return unprotected(`of more than ${policy.bodyBytesMax} bytes. Raise bodyBytesMax`)
    // Without its members: another payload has another key, so there is never a mismatch.
    const { mode, value } = fingerprintOfRequest(policy, exchange, body)
    const fingerprint = { mode, value, secrets: secretsOfRoute(engine, policy) }
    const secrets = fingerprint.secrets?.() ?? engine.secrets
    if (secrets === undefined) reportHashedSecret(policy, exchange, body)
    // The stored form, so that the record's id reveals no more about the payload than its fingerprint does.
    const digest = Buffer.from(storedFingerprint(fingerprint, secrets).value).toString('hex')
    // Keys of callers are ASCII, so none of them is equal to this one.
    return { tenant, key: `§${digest}`, fingerprint, partition: partitionOf(policy, exchange, body), body }
  } catch (error) {
    if (error instanceof InvalidBody)
      return unprotected('whose parsed JSON cannot be compared. Put the guard before the parser')
    policy.warnings.failed(error, exchange)
    return undefined
  }
}

/** Without `secrets` or a caller's key, a reader of the table can test guesses of a password against the stored fingerprint. (T4) */
function reportHashedSecret<Req>(policy: Policy<Req>, exchange: Exchange<unknown, Req>, body: RequestBody): void {
  const { ignoreMembers = [] } = policy
  const isHashed = (entry: FormEntry) => isLikelySecret(entry) && !ignoreMembers.includes(entry.name)
  const isJson = /json/i.test(requestHeader(exchange.headers, 'content-type') ?? '')
  const field =
    isJson && policy.warnings.samplesBody()
      ? secretMember(hookBody(policy, exchange, body).json(), ignoreMembers)
      : formEntries(exchange.headers, body)?.slice(0, MEMBERS_MAX).find(isHashed)?.name
  if (field !== undefined) policy.warnings.hashesSecret(exchange, field)
}
