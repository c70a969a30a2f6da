/**
 * A fake provider handles one request for an effect. Only held requests wait, so two requests never see each
 * other half done.
 *
 * @module
 */

import { KEY_FITS } from '../../../src/domain/provider/index.ts'
import { hash } from '../../../src/shared/crypto.ts'
import type { MetFault } from './fault.ts'
import type { KeyRecord, ProviderEffect, ProviderLedger, StoredAnswer } from './ledger.ts'
import {
  DECLINED,
  FAILED,
  IN_PROGRESS,
  invalid,
  MISMATCH,
  type Mode,
  RATE_LIMITED,
  type Refusal,
  UNAVAILABLE,
} from './mode.ts'

export interface WriteRequest {
  readonly number: number
  readonly path: string
  readonly key: string | undefined
  /** Undefined if it is malformed. */
  readonly body: Readonly<Record<string, unknown>> | undefined
  readonly fault: MetFault | undefined
  /** Waits until the request is released. */
  hold(): Promise<void>
}

/** How a request ends on the wire. */
export type Ending =
  | { readonly kind: 'lost' }
  | { readonly kind: 'silent' }
  | {
      readonly kind: 'answer'
      readonly answer: StoredAnswer
      readonly replayed: boolean
      readonly retryAfterSeconds?: number | undefined
      /** The connection is destroyed instead of sending it, or after half of it. */
      readonly cut?: 'whole' | 'half' | undefined
    }

/** Carries out a request that wants an effect. */
export async function handleRequest(ledger: ProviderLedger, mode: Mode, request: WriteRequest): Promise<Ending> {
  const { fault, key, body } = request
  const early = beforeKeys(fault)
  if (early !== undefined) return early
  if (body === undefined) return refuse(invalid('the body does not fit its content type'))
  const wanted = wish(body)
  if (wanted === undefined)
    return refuse(invalid('amount takes a whole number above 0, reference and currency take text'))
  if (mode.profile.key.in === 'none' || key === undefined) return carryOut(ledger, mode, request, wanted, undefined)

  const { lengthMax, charset } = mode.profile.key
  if (key.length > lengthMax || !KEY_FITS[charset].test(key)) return refuse(invalid('the key is malformed or too long'))
  if (fault?.kind === 'keyForgotten') ledger.keys.delete(key)
  // Not of the bytes: a multipart form has another boundary in each attempt.
  const fingerprint = hash('sha256', JSON.stringify([request.path, body]), 'hex')
  const known = ledger.key(key, mode.profile.keyLifetimeMs ?? null)
  if (known !== undefined && known.fingerprint !== fingerprint) return refuse(MISMATCH)
  if (known?.running === true) return refuse(IN_PROGRESS)
  if (known?.answer !== undefined) return { kind: 'answer', answer: known.answer, replayed: true }
  const record: KeyRecord = known ?? {
    fingerprint,
    firstAt: ledger.now,
    running: true,
    answer: undefined,
    effect: undefined,
  }
  record.running = true
  ledger.keys.set(key, record)
  return carryOut(ledger, mode, request, wanted, record)
}

interface Wish {
  readonly amount: number
  readonly currency: string
  readonly reference: string | undefined
  readonly decline: boolean
}

async function carryOut(
  ledger: ProviderLedger,
  mode: Mode,
  request: WriteRequest,
  wanted: Wish,
  record: KeyRecord | undefined,
): Promise<Ending> {
  const kind = request.fault?.kind
  if (kind === 'heldBefore') await request.hold()
  const { amount, currency, reference } = wanted
  // A payment that an earlier attempt has made cannot be declined any more.
  const declines = record?.effect === undefined ? kind : undefined
  if (wanted.decline || declines === 'declined') return finish(mode, record, problem(DECLINED), undefined, undefined)
  if (declines === 'declinedIn200') {
    const failed = { id: `declined_${request.number}`, status: 'failed', failure_code: DECLINED.code }
    const answer = answerWith(200, { ...failed, amount, currency, reference: reference ?? null })
    return finish(mode, record, answer, undefined, undefined)
  }
  if (kind === 'failed') return finish(mode, record, problem(FAILED), undefined, undefined)
  const effect =
    record?.effect ??
    ledger.apply({
      path: request.path,
      reference,
      amount,
      currency,
      key: request.key,
      request: request.number,
      body: request.body ?? {},
    })
  if (kind === 'heldAfter') await request.hold()
  return finish(mode, record, kind === 'errorAfter' ? problem(FAILED) : undefined, effect, kind)
}

/** Updates the record of the key, and returns how the request ends. */
function finish(
  mode: Mode,
  record: KeyRecord | undefined,
  refusal: StoredAnswer | undefined,
  effect: ProviderEffect | undefined,
  fault: MetFault['kind'] | undefined,
): Ending {
  const answer = refusal ?? (effect === undefined ? problem(FAILED) : answerWith(200, view(effect)))
  if (record !== undefined) {
    record.running = false
    // A repeat that fails keeps the effect of an earlier attempt.
    record.effect = effect ?? record.effect
    const failed = answer.status >= 500
    if (failed ? mode.storesFailures : mode.replaysBytes || refusal !== undefined) record.answer = answer
  }
  if (fault === 'silentAfter') return { kind: 'silent' }
  const cut = fault === 'answerLost' ? 'whole' : fault === 'answerCut' ? 'half' : undefined
  return { kind: 'answer', answer, replayed: false, cut }
}

function beforeKeys(fault: MetFault | undefined): Ending | undefined {
  switch (fault?.kind) {
    case 'connectionLost':
      return { kind: 'lost' }
    case 'silentBefore':
      return { kind: 'silent' }
    case 'rateLimited':
      return { ...refuse(RATE_LIMITED), retryAfterSeconds: fault.retryAfterSeconds }
    case 'unavailable':
      return { ...refuse(UNAVAILABLE), retryAfterSeconds: fault.retryAfterSeconds }
    case undefined:
    case 'failed':
    case 'answerLost':
    case 'answerCut':
    case 'silentAfter':
    case 'errorAfter':
    case 'heldBefore':
    case 'heldAfter':
    case 'keyForgotten':
    case 'declined':
    case 'declinedIn200':
      return undefined
  }
}

function wish(body: Readonly<Record<string, unknown>>): Wish | undefined {
  const { currency = 'eur', reference, decline = false } = body
  const amount = amountOf(body['amount'])
  if (amount === undefined) return undefined
  if (typeof currency !== 'string' || (reference !== undefined && typeof reference !== 'string')) return undefined
  return { amount, currency, reference, decline: decline === true }
}

/** A mail or a full refund has no amount, and some providers take an object in a format of their own. Both count as 0. */
function amountOf(given: unknown): number | undefined {
  if (given === undefined || (typeof given === 'object' && given !== null)) return 0
  return typeof given === 'number' && Number.isSafeInteger(given) && given > 0 ? given : undefined
}

/** An effect as it is shown to callers. */
export function view({ id, amount, currency, reference }: ProviderEffect): object {
  return { id, status: 'succeeded', amount, currency, reference: reference ?? null }
}

export function answerWith(status: number, content: object): StoredAnswer {
  return { status, body: Buffer.from(JSON.stringify(content)) }
}

function problem({ status, type, code, message }: Refusal): StoredAnswer {
  // Some SDKs, such as Resend's, take the status from the body.
  return answerWith(status, { statusCode: status, error: { type, ...(code === undefined ? {} : { code }), message } })
}

export function refuse(refusal: Refusal): Ending & { readonly kind: 'answer' } {
  return { kind: 'answer', answer: problem(refusal), replayed: false }
}
