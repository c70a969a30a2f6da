/**
 * Policy: the checked options of a route. Wrong ones stop the start, not the first request.
 *
 * @module
 */

import { LEASE_OPTIONS, type RunSettings, WAIT_OPTIONS } from '../domain/job/settings.ts'
import type { ScopeInput } from '../domain/operation/identity.ts'
import { RETENTION_DEFAULT_MS, RETENTION_MAX_MS } from '../domain/operation/retention.ts'
import type { TransactionSettings } from '../domain/operation/transaction.ts'
import { type KeyRing, keyRing } from '../encryption/key-ring.ts'
import { describeError } from '../shared/error-name.ts'
import { booleanOption, choiceOption, describe, integerOption, refuseUnknownOptions } from '../shared/options.ts'
import type { Reporter } from '../shared/reporter.ts'
import type { RouteOptions } from './options.ts'
import { PROBLEM_TYPE_BASE, type ProblemSettings } from './response/problem.ts'
import { mayBeKept } from './response/response.ts'

const KNOWN: readonly (keyof RouteOptions<unknown>)[] = [
  'scope',
  'mode',
  'run',
  'operation',
  'uniqueWithin',
  'methods',
  'required',
  'doubleSubmitMs',
  'observe',
  'formatRefusal',
  'strictKeys',
  'whenInProgress',
  'waitMs',
  'statusPath',
  'mismatchStatus',
  'storeIf',
  'commitOn',
  'fingerprint',
  'fingerprintHeaders',
  'keepHeaders',
  'bodyBytesMax',
  'responseBytesMax',
  'unstorable',
  'keepResponse',
  'responseRetentionMs',
  'retentionMs',
  'reference',
  'reconstruct',
  'encryption',
  'authorizeReplay',
  'timeOrderedKeys',
  'onStoreDown',
  'problemTypeBase',
  'describedBy',
  'replayHeader',
  'timeoutMs',
  'inProgressMax',
  'writes',
  'isolation',
  'gate',
  'onError',
]

/** 24 hours. */
export const RESPONSE_RETENTION_DEFAULT_MS: number = 24 * 3_600_000
const RUN_TIMEOUT_DEFAULT_MS = 60_000
const METHODS = ['POST', 'PATCH', 'PUT', 'DELETE'] as const
const OPERATION_BYTES_MAX = 255
const TOKEN = /^[!#$%&'*+\-.^_`|~0-9A-Za-z]{1,64}$/
const PATH = /^\/[!$&'()*+,\-./0-9:;=@A-Z_a-z~]*$/
/** What can stand in a URI reference between `<` and `>`. */
const REFERENCE = /^[!#-;=?-Z_a-z~[\]]{1,2048}$/

type Hooks<Req> = Pick<
  RouteOptions<Req>,
  | 'operation'
  | 'storeIf'
  | 'commitOn'
  | 'fingerprint'
  | 'reference'
  | 'reconstruct'
  | 'authorizeReplay'
  | 'formatRefusal'
>

/** A route's options after checking, defaults filled in. */
export interface Policy<Req> extends Hooks<Req> {
  /** The function that got the options, for messages. */
  readonly where: string
  readonly scopeOf: (request: Req) => ScopeInput | Promise<ScopeInput>
  readonly uniqueWithin: 'operation' | 'tenant'
  /** Upper case. */
  readonly methods: ReadonlySet<string>
  readonly required: boolean
  readonly doubleSubmitMs: number | undefined
  readonly observe: boolean
  readonly strictKeys: boolean
  readonly whenInProgress: 'reject' | 'wait' | 'accept'
  readonly statusPath: string
  readonly mismatchStatus: 422 | 409
  readonly fingerprintHeaders: readonly string[]
  /** Lower case. */
  readonly keepHeaders: ReadonlySet<string>
  readonly bodyBytesMax: number
  readonly responseBytesMax: number
  readonly inProgressMax: number
  readonly passUnstorable: boolean
  /** It passes because nothing can be undone any more, not because the route says so. */
  readonly tellsUnstorable: boolean
  readonly keepResponse: boolean
  readonly writesNothing: boolean
  readonly responseRetentionMs: number
  readonly ring: KeyRing | undefined
  readonly checkKeyTime: boolean
  readonly problems: ProblemSettings
  /** Lower case. */
  readonly replayHeader: string
  readonly transaction: TransactionSettings
  /** undefined: the route is atomic. */
  readonly run: RunSettings | undefined
  readonly onError: (error: unknown, request: Req) => void
}

/**
 * Checks the options of one route. `where` names the caller in messages.
 *
 * @throws {TypeError} naming the option.
 */
export function readPolicy<Req>(where: string, options: RouteOptions<Req>, reporter: Reporter): Policy<Req> {
  refuseUnknownOptions(where, options, KNOWN)
  const retentionMs = integerOption('retentionMs', options.retentionMs, {
    min: 1_000,
    max: RETENTION_MAX_MS,
    default: RETENTION_DEFAULT_MS,
  })
  const ring = options.encryption === undefined ? undefined : keyRing(options.encryption)
  const run = runOf(where, options, retentionMs, ring)
  const passUnstorable = choiceOption('unstorable', options.unstorable, ['refuse', 'pass'], 'refuse') === 'pass'
  choiceOption('onStoreDown', options.onStoreDown, ['refuse'], 'refuse')
  const whenInProgress = choiceOption('whenInProgress', options.whenInProgress, ['reject', 'wait', 'accept'], 'reject')
  for (const name of ['storeIf', 'commitOn', 'fingerprint', 'reference', 'reconstruct', 'authorizeReplay'] as const) {
    functionOption(name, options[name])
  }
  functionOption('onError', options.onError)
  functionOption('formatRefusal', options.formatRefusal)
  const doubleSubmitMs = doubleSubmitOf(where, options)
  choiceOption('writes', options.writes, ['none'], 'none')
  const { isolation } = options
  if (isolation !== undefined) {
    choiceOption('isolation', isolation, ['read committed', 'repeatable read', 'serializable'], isolation)
  }
  const { storeIf, commitOn, fingerprint, reference, reconstruct, authorizeReplay } = options
  return {
    where,
    operation: options.operation === undefined ? undefined : operationName(options.operation),
    storeIf: atOnce('storeIf', storeIf),
    commitOn: atOnce('commitOn', commitOn),
    fingerprint,
    reference: atOnce('reference', reference),
    reconstruct,
    authorizeReplay,
    scopeOf: scopeFunction(where, options.scope),
    uniqueWithin: choiceOption('uniqueWithin', options.uniqueWithin, ['operation', 'tenant'], 'operation'),
    methods: methodsOf(options.methods),
    required: booleanOption('required', options.required, doubleSubmitMs === undefined),
    doubleSubmitMs,
    observe: booleanOption('observe', options.observe, false),
    formatRefusal: atOnce('formatRefusal', options.formatRefusal),
    strictKeys: booleanOption('strictKeys', options.strictKeys, false),
    whenInProgress,
    statusPath: statusPathOf(options.statusPath, whenInProgress === 'accept'),
    mismatchStatus: mismatchStatusOf(options.mismatchStatus),
    fingerprintHeaders: headerNames('fingerprintHeaders', options.fingerprintHeaders),
    keepHeaders: keptNames(options.keepHeaders),
    bodyBytesMax: integerOption('bodyBytesMax', options.bodyBytesMax, { min: 0, max: 67_108_864, default: 1_048_576 }),
    responseBytesMax: integerOption('responseBytesMax', options.responseBytesMax, {
      min: 0,
      max: 16_777_216,
      default: 262_144,
    }),
    inProgressMax: integerOption('inProgressMax', options.inProgressMax, { min: 1, max: 100_000, default: 1_000 }),
    passUnstorable: passUnstorable || run !== undefined,
    tellsUnstorable: !passUnstorable && run !== undefined,
    writesNothing: options.writes === 'none',
    keepResponse: booleanOption('keepResponse', options.keepResponse, true),
    responseRetentionMs: integerOption('responseRetentionMs', options.responseRetentionMs, {
      min: 1,
      max: retentionMs,
      default: Math.min(RESPONSE_RETENTION_DEFAULT_MS, retentionMs),
    }),
    ring,
    checkKeyTime: choiceOption('timeOrderedKeys', options.timeOrderedKeys, ['ignore', 'check'], 'ignore') === 'check',
    problems: {
      typeBase: uriReference('problemTypeBase', options.problemTypeBase ?? PROBLEM_TYPE_BASE),
      describedBy: options.describedBy === undefined ? undefined : uriReference('describedBy', options.describedBy),
    },
    replayHeader: headerName('replayHeader', options.replayHeader ?? 'idempotent-replayed'),
    transaction: {
      whenInProgress: whenInProgress === 'wait' ? 'wait' : 'reject',
      waitMs: integerOption('waitMs', options.waitMs, { min: 1, max: 300_000, default: 10_000 }),
      gated: true,
      // A chain of middleware cannot be taken back: unless the route says that it may, none of it runs before the claim is
      // decided. What it answers is sent after that in any case.
      eager:
        choiceOption('gate', options.gate, ['before-handler', 'first-statement'], 'before-handler') !==
        'first-statement',
      decided: true,
      isolation,
      timeoutMs: integerOption('timeoutMs', options.timeoutMs, { min: 100, max: 3_600_000, default: 30_000 }),
      // Nor can it be run again.
      attemptsMax: 1,
      retentionMs,
      signal: undefined,
    },
    run,
    onError: errorListener(where, options.onError, reporter),
  }
}

function runOf<Req>(
  where: string,
  options: RouteOptions<Req>,
  retentionMs: number,
  ring: KeyRing | undefined,
): RunSettings | undefined {
  if (choiceOption('mode', options.mode, ['atomic', 'run'], 'atomic') === 'atomic') {
    if (options.run !== undefined) throw new TypeError(`${where}: the option run needs mode: 'run'`)
    return undefined
  }
  // Without a key there is nothing that a later request could resume.
  for (const [name, wrong] of [
    ['required', options.required === false],
    ['doubleSubmitMs', options.doubleSubmitMs !== undefined],
    ['observe', options.observe === true],
    ['isolation', options.isolation !== undefined],
    ['commitOn', options.commitOn !== undefined],
    ['gate', options.gate !== undefined],
    ['timeOrderedKeys', options.timeOrderedKeys === 'check'],
  ] as const) {
    if (wrong) throw new TypeError(`${where}: ${name} cannot be used with mode: 'run'`)
  }
  const { run = {}, timeoutMs = RUN_TIMEOUT_DEFAULT_MS, waitMs } = options
  refuseUnknownOptions('run', run, Object.keys(LEASE_OPTIONS.rows()))
  return {
    ...LEASE_OPTIONS.read('run', { ...run, timeoutMs, retentionMs }),
    saveLater: true,
    encryption: ring && { ring, outcome: false },
    ...WAIT_OPTIONS.read(where, { whenInProgress: options.whenInProgress === 'wait' ? 'wait' : 'reject', waitMs }),
  }
}

function doubleSubmitOf<Req>(
  where: string,
  { doubleSubmitMs, required, scope }: RouteOptions<Req>,
): number | undefined {
  if (doubleSubmitMs === undefined) return undefined
  if (required === true)
    throw new TypeError(`${where}: doubleSubmitMs is for requests without a key; remove required: true`)
  if (typeof scope === 'object') {
    throw new TypeError(
      `${where}: doubleSubmitMs needs a scope for each caller, such as the id of the session. ` +
        "With an anonymous scope, two people who send the same body would get each other's response",
    )
  }
  return integerOption('doubleSubmitMs', doubleSubmitMs, { min: 1_000, max: 3_600_000, default: doubleSubmitMs })
}

/** An `onError` that throws or rejects must not fail the request or crash the process. */
function errorListener<Req>(
  where: string,
  onError: ((error: unknown, request: Req) => unknown) | undefined,
  reporter: Reporter,
): Policy<Req>['onError'] {
  const report = (prefix: string, error: unknown): void => {
    const message = messageOf(error)
    reporter.report('route-error', message.startsWith(`${where}:`) ? message : `${prefix}: ${message}`)
  }
  if (onError === undefined) return (error) => report(where, error)
  const failed = (error: unknown): void => report(`${where}: the onError callback failed`, error)
  return (error, request) => {
    try {
      const answer = onError(error, request)
      if (answer instanceof Promise) answer.catch(failed)
    } catch (own) {
      failed(own)
    }
  }
}

/** For the log. PostgreSQL and JSON.parse quote the value that they refuse, which may be a card number. */
function messageOf(error: unknown): string {
  if (!(error instanceof Error)) return String(error)
  const quotes = error instanceof SyntaxError || /^(?=.*\d)[0-9A-Z]{5}$/.test(String(Reflect.get(error, 'code')))
  return quotes ? `${describeError(error)}. The route's onError gets the whole error` : error.message
}

/** A hook whose answer is not waited for: a promise would count as a yes, whatever comes of it. */
function atOnce<Args extends readonly unknown[], T>(
  name: string,
  hook: ((...args: Args) => T) | undefined,
): ((...args: Args) => T) | undefined {
  if (hook === undefined) return undefined
  return (...args) => {
    const answer = hook(...args)
    if (!(answer instanceof Promise)) return answer
    answer.catch(() => {})
    throw new TypeError(`${name} must return its result, not a promise`)
  }
}

function scopeFunction<Req>(where: string, scope: RouteOptions<Req>['scope']): Policy<Req>['scopeOf'] {
  if (typeof scope === 'function') return scope
  if (typeof scope === 'object' && scope !== null) {
    refuseUnknownOptions('scope', scope, ['anonymous'])
    const { anonymous } = scope
    if (typeof anonymous === 'string' && anonymous !== '') return () => `anonymous:${anonymous}`
  }
  throw new TypeError(
    `${where} needs scope: a function that returns the tenant or user of a request, or { anonymous: name }`,
  )
}

function operationName(operation: string): string {
  if (typeof operation !== 'string' || operation === '' || Buffer.byteLength(operation) > OPERATION_BYTES_MAX) {
    throw new TypeError(`operation takes 1 to ${OPERATION_BYTES_MAX} bytes of text, got ${describe(operation)}`)
  }
  return operation
}

function methodsOf(methods: RouteOptions<unknown>['methods'] = ['POST', 'PATCH']): ReadonlySet<string> {
  if (!Array.isArray(methods) || methods.length === 0 || methods.some((method) => !METHODS.includes(method))) {
    throw new TypeError(`methods takes a list of ${METHODS.join(', ')}; requests with other methods are never guarded`)
  }
  return new Set(methods)
}

function statusPathOf(path: string | undefined, required: boolean): string {
  if (path === undefined && !required) return ''
  if (typeof path !== 'string' || !PATH.test(path)) {
    throw new TypeError(`statusPath takes a path such as /operations, got ${describe(path)}`)
  }
  return path.replace(/\/+$/, '')
}

function mismatchStatusOf(status: RouteOptions<unknown>['mismatchStatus'] = 422): 422 | 409 {
  if (status !== 422 && status !== 409) throw new TypeError(`mismatchStatus takes 422 or 409, got ${describe(status)}`)
  return status
}

function headerName(where: string, name: string): string {
  if (typeof name !== 'string' || !TOKEN.test(name)) {
    throw new TypeError(`${where} takes names of headers, got ${describe(name)}`)
  }
  return name.toLowerCase()
}

function headerNames(where: string, names: readonly string[] = []): readonly string[] {
  if (!Array.isArray(names)) throw new TypeError(`${where} takes a list of header names, got ${describe(names)}`)
  return names.map((name: string) => headerName(where, name))
}

function keptNames(names: readonly string[] | undefined): ReadonlySet<string> {
  const kept = headerNames('keepHeaders', names)
  const refused = kept.find((name) => !mayBeKept(name))
  if (refused !== undefined) {
    throw new TypeError(
      `keepHeaders: ${refused} is never stored, because it belongs to one caller, connection or moment`,
    )
  }
  return new Set(kept)
}

function uriReference(where: string, value: string): string {
  if (typeof value !== 'string' || !REFERENCE.test(value)) {
    throw new TypeError(`${where} takes a URI reference, got ${describe(value)}`)
  }
  return value
}

function functionOption(where: string, value: unknown): void {
  if (value !== undefined && typeof value !== 'function') {
    throw new TypeError(`${where} takes a function, got ${describe(value)}`)
  }
}
