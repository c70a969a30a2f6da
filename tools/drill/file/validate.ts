/**
 * Validates a drill file and fills in its defaults.
 *
 * @module
 */

import { basename } from 'node:path'
import { booleanOption, functionOption, integerOption, refuseUnknownOptions } from '../../../src/shared/options.ts'
import { exported } from './exported.ts'
import type { Count, Delivery, DrillFile, JobDelivery, MessageDelivery, RequestDelivery } from './format.ts'

/** A drill file, ready to be run. */
export interface Drill {
  readonly name: string
  readonly path: string
  readonly setUp: DrillFile['setUp']
  readonly queues: readonly string[]
  readonly redis: boolean
  readonly provider: DrillFile['provider']
  readonly deliveries: readonly Delivery[]
  readonly counts: readonly (readonly [name: string, count: Count])[]
  readonly expected: number
  readonly expire: DrillFile['expire']
  readonly otherPayload: Delivery | undefined
  readonly sameResponse: boolean | undefined
  readonly leaseMs: number
  readonly timeoutMs: number
  readonly settleMs: number
}

const LEASE_MS = 1_000
const TIMEOUT_MS = 2_000
const SETTLE_MS = 3_000
const LONGEST_MS = 600_000

const KNOWN: readonly (keyof DrillFile)[] = [
  'name',
  'setUp',
  'queues',
  'redis',
  'provider',
  'start',
  'deliver',
  'effects',
  'expect',
  'expire',
  'otherPayload',
  'sameResponse',
  'leaseMs',
  'timeoutMs',
  'settleMs',
]
const REQUEST: readonly (keyof RequestDelivery)[] = ['path', 'method', 'headers', 'body']
const MESSAGE: readonly (keyof MessageDelivery)[] = ['queue', 'body', 'messageId', 'headers']
const ID_PLACE = /^(messageId|correlationId|(headers|body)\..+)$/
const EFFECTS_MAX = 1_000_000

/** @throws {TypeError} The module's default export is not a valid drill. */
export function checkedDrill(module: unknown, path: string): Drill {
  const wrong = (what: string): never => {
    throw new TypeError(`${path}: ${what}`)
  }
  const file = exported(module)
  if (file === undefined) return wrong('a drill file exports { start, effects } by default')
  refuseUnknownOptions(path, file, KNOWN)
  const { name, setUp, queues = [], provider, start, deliver = { job: {} }, effects, expire, otherPayload } = file
  if (typeof start !== 'function') wrong('`start` must be the function that starts the handler')
  if (name !== undefined && typeof name !== 'string') wrong('`name` must be text')
  for (const [which, value] of Object.entries({ setUp, expire })) {
    if (!['undefined', 'string', 'function'].includes(typeof value)) wrong(`\`${which}\` must be SQL or a function`)
  }
  functionOption(`${path}: \`provider\``, provider)
  if (!Array.isArray(queues) || queues.some((queue) => typeof queue !== 'string')) {
    wrong('`queues` must be a list of names')
  }
  const deliveries = Array.isArray(deliver) ? (deliver as readonly Delivery[]) : [deliver as Delivery]
  if (deliveries.length === 0) wrong('`deliver` must hold at least one delivery')
  for (const delivery of deliveries) checkDelivery(`${path}: \`deliver\``, delivery)
  if (otherPayload !== undefined) checkDelivery(`${path}: \`otherPayload\``, otherPayload)
  const counts = effects === undefined || effects === null ? [] : countsOf(effects)
  if (counts.length === 0) wrong('`effects` must say what is counted')
  for (const [which, count] of counts) {
    if (!isCount(count)) wrong(`\`effects\` (${which}) must be SQL, a function or { queue }`)
    if (typeof count === 'object' && count.id !== undefined && !ID_PLACE.test(count.id)) {
      wrong(`\`effects\` (${which}): \`id\` must be "messageId", "correlationId", "headers.NAME" or "body.NAME"`)
    }
  }
  const lease = milliseconds(file.leaseMs, LEASE_MS, '`leaseMs`', wrong)
  const named = [
    ...deliveries.filter(isMessage).map(({ queue }) => queue),
    ...counts.flatMap(([, count]) => queueOf(count)),
  ]
  return {
    name: name ?? nameOfFile(path),
    path,
    setUp,
    queues: [...new Set([...queues, ...named])],
    redis: booleanOption(`${path}: \`redis\``, file.redis, false),
    provider,
    deliveries,
    counts,
    expected: integerOption(`${path}: \`expect\``, file.expect, {
      min: 0,
      max: EFFECTS_MAX,
      default: deliveries.length,
    }),
    expire,
    otherPayload,
    sameResponse:
      file.sameResponse === undefined
        ? undefined
        : booleanOption(`${path}: \`sameResponse\``, file.sameResponse, false),
    leaseMs: lease,
    timeoutMs: milliseconds(file.timeoutMs, TIMEOUT_MS, '`timeoutMs`', wrong),
    settleMs: milliseconds(file.settleMs, Math.max(SETTLE_MS, 3 * lease), '`settleMs`', wrong),
  }
}

function checkDelivery(where: string, delivery: unknown): void {
  if (typeof delivery === 'object' && delivery !== null) {
    const { path, queue } = delivery as Partial<RequestDelivery & MessageDelivery>
    if (typeof path === 'string') {
      refuseUnknownOptions(where, delivery, REQUEST)
      if (!path.startsWith('/')) throw new TypeError(`${where}: the path of a request begins with /, got "${path}"`)
      return
    }
    if (typeof queue === 'string') return refuseUnknownOptions(where, delivery, MESSAGE)
    if ('job' in delivery) return refuseUnknownOptions(where, delivery, ['job'])
  }
  throw new TypeError(`${where}: a delivery has \`path\` (a request), \`queue\` (a message) or \`job\``)
}

export const isRequest = (delivery: Delivery): delivery is RequestDelivery => 'path' in delivery
export const isMessage = (delivery: Delivery): delivery is MessageDelivery => 'queue' in delivery
export const isJob = (delivery: Delivery): delivery is JobDelivery => 'job' in delivery

function countsOf(effects: DrillFile['effects']): readonly (readonly [string, Count])[] {
  return isCount(effects) ? [['effects', effects]] : Object.entries(effects)
}

function isCount(effects: unknown): effects is Count {
  if (typeof effects === 'string' || typeof effects === 'function') return true
  return typeof effects === 'object' && effects !== null && typeof (effects as { queue?: unknown }).queue === 'string'
}

function queueOf(count: Count): readonly string[] {
  return typeof count === 'object' ? [count.queue] : []
}

function milliseconds(
  value: number | undefined,
  otherwise: number,
  name: string,
  wrong: (what: string) => never,
): number {
  if (value === undefined) return otherwise
  if (Number.isFinite(value) && value >= 0 && value <= LONGEST_MS) return value
  return wrong(`${name} must be 0 to ${LONGEST_MS} milliseconds`)
}

/** The name of a drill whose file gives none. */
export const nameOfFile = (path: string): string => basename(path).replace(/(\.drill)?\.[cm]?[jt]sx?$/, '')
