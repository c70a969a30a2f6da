/**
 * Operation identity: the parts of a request that name its operation, which are tenant, route and fingerprint.
 *
 * @module
 */

import { isUtf8 } from 'node:buffer'
import type { Attempt } from '../../contracts/store/operation/operation-store.ts'
import type { Engine } from '../../domain/operation/engine.ts'
import { type ScopeInput, scopeParts } from '../../domain/operation/identity.ts'
import { isScopeMissing, missingInScope } from '../../domain/operation/missing-value.ts'
import { isUnfinished } from '../../domain/operation/weak-key.ts'
import { withDerivedSecrets } from '../../encryption/derived-secrets.ts'
import type { KeyRing } from '../../encryption/key-ring.ts'
import { isFaultOfValue } from '../../fingerprint/canonical-value.ts'
import { type Difference, notKnown } from '../../fingerprint/difference.ts'
import type { Fingerprint } from '../../fingerprint/fingerprint.ts'
import { Members } from '../../fingerprint/members/compare-members.ts'
import { ignoredOf } from '../../fingerprint/members/path.ts'
import { RequestMembers } from '../../fingerprint/members/request.ts'
import type { FingerprintRequest } from '../../fingerprint/request.ts'
import { requestFingerprint } from '../../fingerprint/request.ts'
import type { AskedFingerprint, FingerprintSecrets } from '../../fingerprint/stored.ts'
import { asUtf8Type } from '../../shared/charset.ts'
import { describe } from '../../shared/options.ts'
import type { Exchange, RequestBody } from '../exchange.ts'
import { awaitHook } from '../hooks.ts'
import type { Policy } from '../policy.ts'
import { InvalidBody, SetupError } from '../reports/setup-error.ts'
import { comparedForm } from './compared-form.ts'
import { decompressedRequest } from './decompress.ts'
import { hookBody } from './hook-body.ts'
import { requestHeader } from './read-header.ts'

/** A request's operation, apart from its route. */
export interface Intent {
  readonly tenant: readonly string[]
  readonly key: string
  readonly fingerprint: Fingerprint
  readonly partition?: string | undefined
}

type Matched = Pick<Exchange<unknown, unknown>, 'method' | 'template' | 'ownTemplate'>
type Named = Pick<Policy<unknown>, 'where' | 'operation'>

/** The name of the operation as this release of the application spells it. */
export function operationOf(policy: Named, { method, template, ownTemplate }: Matched): string {
  if (policy.operation !== undefined) return policy.operation
  if (template === undefined) {
    throw new SetupError(
      `${policy.where} does not know the path pattern here, as with app.use() or router.use(); put it on the route itself, or give the option operation`,
    )
  }
  if (ownTemplate === undefined) return `${method} ${template}`
  throw new SetupError(
    `${policy.where}: the router gives ${ownTemplate} the pattern of a later route, so a change of that route would let retries run again. ` +
      `Give the guard operation: '${method} ${ownTemplate}', or '${method} ${template}' if it has served requests`,
  )
}

export function isMissing(tenant: ScopeInput | null | undefined): boolean {
  return tenant === undefined || tenant === null || tenant === '' || (Array.isArray(tenant) && tenant.length === 0)
}

/**
 * The parts of the tenant that the route's `scope` has returned.
 *
 * @param mayBeMissing - A missing value in a part is left to the caller, which may continue stored work.
 */
export function tenantOf(
  { where, weakKeys }: Pick<Policy<unknown>, 'where' | 'weakKeys'>,
  tenant: ScopeInput,
  { mayBeMissing = false }: { readonly mayBeMissing?: boolean } = {},
): readonly string[] {
  if (isMissing(tenant)) {
    throw new SetupError(
      `${where}: scope returned ${describe(tenant)}, so the request cannot be guarded. ` +
        'Put authentication before the guard, and return the id of the signed-in user or tenant. ' +
        "A route without authentication takes scope: { anonymous: 'name' }",
    )
  }
  try {
    const parts = scopeParts(tenant)
    if (!mayBeMissing && parts.some((part) => isScopeMissing(part, weakKeys))) throw missingInScope()
    return parts
  } catch (error) {
    throw asSetupError(where, error)
  }
}

/** For a request without a key, which may come from a caller who is not signed in. */
export async function tenantIfAny<Req>(
  policy: Policy<Req>,
  exchange: Exchange<unknown, Req>,
): Promise<readonly string[] | undefined> {
  try {
    return tenantOf(policy, await awaitHook(policy, policy.scopeOf(exchange.request)))
  } catch {
    return undefined
  }
}

/**
 * Refuses a tenant such as `user-undefined`, which all such callers would share. An operation of `mode: 'run'` that is stored
 * under it already may finish.
 */
export async function refuseMissingTenant(
  engine: Engine<unknown>,
  policy: Policy<never>,
  tenant: readonly string[],
  attempt: Attempt,
): Promise<void> {
  if (!tenant.some((part) => isScopeMissing(part, policy.weakKeys))) return
  if (policy.run === undefined || !(await isUnfinished(engine, attempt)))
    throw asSetupError(policy.where, missingInScope())
}

/** @param hasDigests - The record will have digests of the members. */
export function fingerprintOfRequest<Req>(
  policy: Policy<Req>,
  received: Exchange<unknown, Req>,
  receivedBody: RequestBody,
  hasDigests = false,
): Fingerprint {
  const form = policy.form && comparedForm(received, receivedBody, policy.keyField)
  const exchange = form?.head ?? received
  const body = form?.body ?? receivedBody
  const chosen = chosenFields(policy, received, body)
  try {
    const { method, target, headers } = exchange
    const options = { headers: policy.fingerprintHeaders }
    const needsMembers = hasDigests || policy.ignoreMembers !== undefined
    const sent =
      body.bytes === undefined ? { parsed: body.parsed } : { body: body.bytes, contentDecoded: body.contentDecoded }
    const request = { method, target, headers, ...(chosen ?? sent) }
    const whole = requestFingerprint(request, options)
    const mayInflate = chosen === undefined && body.bytes !== undefined && !body.contentDecoded
    const inflated = mayInflate ? decompressedRequest(headers, body.bytes, policy.bodyBytesMax) : undefined
    if (inflated === undefined) return needsMembers ? withMembers(policy, received, request, whole) : whole
    const content = { ...request, body: inflated, contentDecoded: true }
    return withMembers(policy, received, content, requestFingerprint(content, options), [whole])
  } catch (error) {
    if (!(error instanceof TypeError)) throw error
    if (isFaultOfValue(error)) throw new InvalidBody(error.message)
    // A parser has kept less of the body than was sent.
    const hint = body.bytes === undefined ? '; put idempotency in front of the body parser, or keep rawBody' : ''
    throw new SetupError(`${policy.where}: ${error.message}${hint}`, { cause: error })
  }
}

const derived = new WeakMap<KeyRing, FingerprintSecrets | undefined>()

/** undefined unless the route has its own `encryption`. */
export function secretsOfRoute(
  engine: Pick<Engine<unknown>, 'secrets' | 'ring'>,
  { ring }: Pick<Policy<unknown>, 'ring'>,
): AskedFingerprint['secrets'] {
  if (ring === undefined || ring === engine.ring) return undefined
  const secrets = derived.get(ring) ?? withDerivedSecrets(engine.secrets, ring)
  derived.set(ring, secrets)
  return secrets && (() => secrets)
}

/** A TypeError about a value that the application gave is a mistake of its set-up. */
export function asSetupError(where: string, error: unknown): unknown {
  return error instanceof TypeError ? new SetupError(`${where}: ${error.message}`) : error
}

/** The fields that the route compares instead of the body. Without `fields` all bodies would be equal. */
function chosenFields<Req>(
  policy: Policy<Req>,
  exchange: Exchange<unknown, Req>,
  body: RequestBody,
): { readonly fields: unknown } | undefined {
  if (policy.fingerprint === undefined) return undefined
  const shown = hookBody(policy, exchange, body)
  // A parser may read a body that `json` cannot, and its fields would be equal for all such bodies.
  let isUnread = false
  const json = () => {
    const value = shown.json()
    isUnread = value === undefined && mayHoldJson(exchange, body)
    return value
  }
  const chosen: unknown = policy.fingerprint(exchange.request, { ...shown, json })
  if (chosen === undefined) return undefined
  if (typeof chosen !== 'object' || chosen === null || !('fields' in chosen) || chosen.fields === undefined) {
    // An unhandled rejection would end the process.
    if (chosen instanceof Promise) chosen.catch(() => {})
    throw new SetupError(`${policy.where}: fingerprint returns { fields }, not a promise, got ${describe(chosen)}`)
  }
  return isUnread ? undefined : { fields: chosen.fields }
}

function mayHoldJson({ headers }: Pick<Exchange<unknown, unknown>, 'headers'>, { bytes }: RequestBody): boolean {
  if (bytes === undefined || bytes.byteLength === 0) return false
  if (requestHeader(headers, 'content-encoding') !== undefined) return true
  const type = requestHeader(headers, 'content-type') ?? ''
  // A parser may be set up for any type, and these charsets hide the first character.
  const isLikeJson =
    /json|utf-?(?:7|16|32)/i.test(type) || /^\s*[{[]/.test(Buffer.from(bytes.subarray(0, 16)).toString())
  return isLikeJson && (!isUtf8(bytes) || asUtf8Type(type) !== type)
}

const CONCEALED = notKnown('the route does not have showDifferences')
/** Long enough for the refusal to have left the process. */
const COMPARE_AFTER_MS = 20

/**
 * The fingerprint under `ignoreMembers`, which can also report the members in which a request differs.
 *
 * @param whole - The fingerprint of `request`.
 * @param formers - The fingerprint of its compressed bytes, which earlier releases stored.
 */
function withMembers<Req>(
  { ignoreMembers, fingerprintHeaders, showDifferences, warnings }: Policy<Req>,
  { method, template, pattern }: Exchange<unknown, Req>,
  request: FingerprintRequest,
  whole: Fingerprint,
  formers: readonly Fingerprint[] = [],
): AskedFingerprint {
  const ignored = ignoredOf(ignoreMembers)
  const read = new RequestMembers(request, fingerprintHeaders)
  const kept = ignoreMembers === undefined ? undefined : read.without(ignored.patterns)
  const members = new Members(() => read.content(), ignored, kept === undefined ? formers : [whole, ...formers])
  const reported = (difference: Difference): Difference => {
    if (difference.paths !== undefined) warnings.keyReused({ method, template, pattern }, difference)
    return difference
  }
  return {
    ...(kept ?? whole),
    members: {
      digests: (fingerprint, secrets) => members.digests(fingerprint, secrets),
      repeats: (stored, secrets, key) => members.repeats(stored, secrets, key),
      differenceFrom(stored, secrets) {
        if (showDifferences) return reported(members.differenceFrom(stored, secrets))
        // The time of the comparison depends on which members are equal, so the caller must not wait for it (T4).
        setTimeout(() => reported(members.differenceFrom(stored, secrets)), COMPARE_AFTER_MS).unref()
        return CONCEALED
      },
    },
  }
}
