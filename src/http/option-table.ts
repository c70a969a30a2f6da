/**
 * The defaults, bounds and checks of each option of a route. ./policy.ts checks their combinations.
 *
 * @module
 */

import { ISOLATION } from '../domain/operation/options.ts'
import { RETENTION_DEFAULT_MS, RETENTION_MAX_MS } from '../domain/retention/bounds.ts'
import { HORIZON, WHEN_EXPIRED } from '../domain/retention/late-repeat-options.ts'
import { IGNORE_MEMBERS } from '../fingerprint/members/ignore-members-option.ts'
import { inOwnWords } from '../shared/error-name.ts'
import {
  AS_GIVEN,
  boolean,
  choice,
  duration,
  integer,
  OptionTable,
  type Rule,
  type Settings,
} from '../shared/option-table.ts'
import { describe, refuseUnknownOptions, shown } from '../shared/options.ts'
import { WARN_AFTER_MS } from '../shared/watchdog/slow-work-watchdog.ts'
import type { KeyFrom, RouteOptions } from './options.ts'
import { PROBLEM_TYPE_BASE } from './response/problem.ts'
import { mayBeKept } from './response/response.ts'

const METHODS = ['POST', 'PATCH', 'PUT', 'DELETE'] as const
const OPERATION_BYTES_MAX = 255
const TOKEN = /^[!#$%&'*+\-.^_`|~0-9A-Za-z]{1,64}$/
const FIELD = /^[!-~]{1,100}$/
/** The characters of a URI reference between `<` and `>`. */
const REFERENCE = /^[!#-;=?-Z_a-z~[\]]{1,2048}$/
const REPLAY_HEADER = 'idempotent-replayed'
const HOOK: Rule<undefined> = { default: undefined, check: hook }
const SYNCHRONOUS_HOOK: Rule<undefined> = { default: undefined, check: synchronousHook }

type Hook = 'formatRefusal' | 'storeIf' | 'commitOn' | 'fingerprint' | 'reference' | 'reconstruct' | 'authorizeReplay'
type Off = 'run' | 'finish' | 'doubleSubmitMs' | 'statusPath' | 'encryption' | 'describedBy' | 'writes'
type Unset =
  | Hook
  | Off
  | 'keyFrom'
  | 'partition'
  | 'serializeBy'
  | 'form'
  | 'weakKeys'
  | 'operation'
  | 'isolation'
  | 'onError'
  | 'horizonMs'
  | 'ignoreMembers'

export type RouteSettings<Req> = Settings<RouteOptions<Req>, Unset>

export const ROUTE_OPTIONS: OptionTable<RouteOptions<unknown>, Unset> = /* @__PURE__ */ new OptionTable(() => ({
  scope: AS_GIVEN,
  partition: SYNCHRONOUS_HOOK,
  mode: choice(['atomic', 'run'], 'atomic'),
  run: AS_GIVEN,
  finish: AS_GIVEN,
  operation: { default: undefined, check: operationName },
  uniqueWithin: choice(['operation', 'tenant'], 'operation'),
  methods: { default: ['POST', 'PATCH'], check: guardedMethods },
  keyFrom: { default: undefined, check: keyFrom },
  form: AS_GIVEN,
  required: ({ doubleSubmitMs }) => boolean(doubleSubmitMs === undefined),
  doubleSubmitMs: integer(1_000, 3_600_000, undefined),
  observe: boolean(false),
  formatRefusal: SYNCHRONOUS_HOOK,
  weakKeys: choice(['report', 'refuse', 'allow'], undefined),
  strictKeys: boolean(false),
  whenInProgress: choice(['reject', 'wait', 'accept'], 'reject'),
  serializeBy: HOOK,
  waitMs: integer(1, 300_000, 10_000),
  statusPath: AS_GIVEN,
  mismatchStatus: { default: 422, check: mismatchStatus },
  storeIf: SYNCHRONOUS_HOOK,
  commitOn: SYNCHRONOUS_HOOK,
  fingerprint: HOOK,
  ignoreMembers: IGNORE_MEMBERS,
  showDifferences: boolean(false),
  fingerprintHeaders: { default: [], check: headerNames },
  keepHeaders: { default: [], check: keptNames },
  bodyBytesMax: integer(0, 67_108_864, 1_048_576),
  responseBytesMax: integer(0, 16_777_216, 262_144),
  unstorable: choice(['refuse', 'pass'], 'refuse'),
  keepResponse: boolean(true),
  responseRetentionMs: ({ retentionMs }) => duration(1, retentionMs, Math.min(24 * 3_600_000, retentionMs)),
  retentionMs: duration(1_000, RETENTION_MAX_MS, RETENTION_DEFAULT_MS),
  reference: SYNCHRONOUS_HOOK,
  reconstruct: HOOK,
  encryption: AS_GIVEN,
  authorizeReplay: HOOK,
  whenExpired: WHEN_EXPIRED,
  horizonMs: HORIZON,
  problemTypeBase: {
    default: PROBLEM_TYPE_BASE,
    check: (name, value) => uriReference(name, value ?? PROBLEM_TYPE_BASE),
  },
  describedBy: { default: undefined, check: uriReference },
  replayHeader: { default: REPLAY_HEADER, check: (name, value) => headerName(name, value ?? REPLAY_HEADER) },
  timeoutMs: integer(100, 3_600_000, 30_000),
  warnAfterMs: integer(100, 86_400_000, WARN_AFTER_MS),
  inProgressMax: integer(1, 100_000, 1_000),
  writes: choice(['none'], undefined),
  isolation: ISOLATION,
  gate: choice(['before-handler', 'first-statement'], 'before-handler'),
  onError: HOOK,
}))

type AnyHook = (...args: unknown[]) => unknown

function hook(where: string, value: AnyHook): AnyHook {
  if (typeof value !== 'function') throw new TypeError(`${where} takes a function, got ${describe(value)}`)
  return value
}

/** The guard does not await this hook, so a promise would count as true even if it resolves to false. */
function synchronousHook(where: string, value: AnyHook): AnyHook {
  hook(where, value)
  return (...args) => {
    const result = value(...args)
    if (!(result instanceof Promise)) return result
    result.catch(() => {})
    throw inOwnWords(new TypeError(`${where} must return its result, not a promise`))
  }
}

function operationName(where: string, operation: string): string {
  if (typeof operation !== 'string' || operation === '' || Buffer.byteLength(operation) > OPERATION_BYTES_MAX) {
    throw new TypeError(`${where} takes 1 to ${OPERATION_BYTES_MAX} bytes of text, got ${shown(operation)}`)
  }
  return operation
}

/** Without `methods`, these are guarded too if the request has a key. */
export function methodsWithKey({ methods }: Pick<RouteOptions<never>, 'methods'>): readonly string[] {
  return methods === undefined ? ['PUT', 'DELETE'] : []
}

function guardedMethods(where: string, methods: unknown): readonly string[] {
  if (!Array.isArray(methods) || methods.length === 0 || methods.some((method) => !METHODS.includes(method))) {
    throw new TypeError(
      `${where} takes a list of ${METHODS.join(', ')}, got ${Array.isArray(methods) ? `[${methods.map(shown).join(', ')}]` : shown(methods)}; requests with other methods are never guarded`,
    )
  }
  return methods
}

function mismatchStatus(where: string, status: number): 422 | 409 {
  if (status !== 422 && status !== 409) throw new TypeError(`${where} takes 422 or 409, got ${shown(status)}`)
  return status
}

function headerName(where: string, name: string): string {
  if (typeof name !== 'string' || !TOKEN.test(name)) {
    throw new TypeError(`${where} takes names of headers, got ${shown(name)}`)
  }
  return name.toLowerCase()
}

function keyFrom(where: string, source: KeyFrom): KeyFrom {
  if (typeof source !== 'object' || source === null || (source.header === undefined) === (source.field === undefined)) {
    throw new TypeError(`${where} takes { header: name } or { field: name }, got ${describe(source)}`)
  }
  refuseUnknownOptions(where, source, ['header', 'field'])
  if (source.header !== undefined) return { header: headerName(`${where}.header`, source.header) }
  if (typeof source.field !== 'string' || !FIELD.test(source.field)) {
    throw new TypeError(`${where}.field takes 1 to 100 visible ASCII characters, got ${describe(source.field)}`)
  }
  return { field: source.field }
}

function headerNames(where: string, names: readonly string[]): readonly string[] {
  if (!Array.isArray(names)) throw new TypeError(`${where} takes a list of header names, got ${shown(names)}`)
  return names.map((name: string) => headerName(where, name))
}

function keptNames(where: string, names: readonly string[]): readonly string[] {
  const kept = headerNames(where, names)
  const refused = kept.find((name) => !mayBeKept(name))
  if (refused !== undefined) {
    throw new TypeError(`${where}: ${refused} is never stored, because it belongs to one caller, connection or moment`)
  }
  return kept
}

function uriReference(where: string, value: string): string {
  if (typeof value !== 'string' || !REFERENCE.test(value)) {
    throw new TypeError(`${where} takes a URI reference, got ${describe(value)}`)
  }
  return value
}
