/**
 * Setup: checks the arguments of `webhook`, and turns them into the policy of a guarded route.
 *
 * @module
 */

import { stateEncryptionOfRoute } from '../../domain/job/encryption/stated-encryption.ts'
import type { Engine } from '../../domain/operation/engine.ts'
import { scopeParts } from '../../domain/operation/identity.ts'
import { refuseWrongPartition, requirePart } from '../../domain/operation/missing-store-parts.ts'
import { RETENTION_MAX_MS } from '../../domain/retention/bounds.ts'
import { OnceError } from '../../shared/errors.ts'
import { duration } from '../../shared/format-duration.ts'
import { describe, shown } from '../../shared/options.ts'
import { DAY_MS } from '../../shared/time-units.ts'
import { type Policy, readPolicy } from '../policy.ts'
import { callSite } from '../reports/call-site.ts'
import { WEBHOOK_OPTIONS, type WebhookHandler, type WebhookOptions, type WebhookSettings } from './options.ts'
import type { ReadEvent, WebhookEvent } from './provider.ts'

const RETENTION_MIN_MS = 35 * DAY_MS
/** For a provider whose queue is late. */
const MARGIN_MS = 5 * DAY_MS

export interface Setup<Tx>
  extends Pick<WebhookSettings, 'from' | 'scope' | 'partition' | 'serializeBy' | 'failuresMax' | 'encryption'> {
  /** For example `webhook stripe`. */
  readonly name: string
  /** For warnings and the row of the process. It has the scope, which may name a tenant, only with `identify`. */
  readonly shownName: string
  /** `shownName` with the line that made the route. */
  readonly label: string
  readonly policy: Policy<WebhookEvent | undefined>
  /** Empty if one function handles all types. */
  readonly handledTypes: readonly string[]
  readonly keepsExpired: boolean
  handlerOf(event: Pick<ReadEvent<unknown>, 'type' | 'subtype'>): WebhookHandler<Tx, unknown> | undefined
}

/**
 * @throws {TypeError} An option or a handler is wrong.
 * @throws {OnceError} HORIZON_TOO_SHORT.
 */
export function readSetup<Tx>(engine: Engine<Tx>, options: WebhookOptions, handlers: unknown): Setup<Tx> {
  if (typeof options?.from?.read !== 'function') {
    throw new TypeError("webhook needs from: a provider of 'effectively-once/webhooks', such as stripe({ secrets })")
  }
  const settings = WEBHOOK_OPTIONS.read('webhook', options)
  const { from, scope, partition, serializeBy, failuresMax, whenExpired, ...shared } = settings
  refuseWrongPartition(engine.traits, 'webhook', partition)
  if (serializeBy !== undefined) requirePart(engine.parts, 'webhook: serializeBy', 'jobs')
  if (failuresMax !== undefined) requirePart(engine.parts, 'webhook: failuresMax', 'jobs')
  if (whenExpired === 'keep') requirePart(engine.parts, "webhook: whenExpired: 'keep'", 'jobs')
  stateEncryptionOfRoute(engine, settings.encryption)
  const fixedScope = scope === undefined || typeof scope === 'function' ? [] : scopeParts(scope)
  const name = ['webhook', from.name, ...fixedScope].join(' ').slice(0, 80)
  const shownName = engine.reporter.events.identifies ? name : `webhook ${from.name}`
  const retentionMs = retentionOf(settings)
  const place = callSite()
  const setup = {
    from,
    scope,
    partition,
    serializeBy,
    failuresMax,
    encryption: settings.encryption,
    name,
    shownName,
    label: place === undefined ? shownName : `${shownName} (at ${place})`,
    policy: readPolicy<WebhookEvent | undefined>(
      'webhook',
      {
        ...shared,
        scope: { anonymous: from.name },
        operation: name,
        whenInProgress: 'wait',
        // ./parking.ts keeps the event that the transaction refuses.
        whenExpired: whenExpired === 'keep' ? 'refuse' : whenExpired,
        retentionMs,
        responseRetentionMs: retentionMs,
      },
      engine,
    ),
    handledTypes: typeof handlers === 'function' ? [] : Object.keys(handlers ?? {}),
    keepsExpired: whenExpired === 'keep',
    handlerOf: handlerFinder<Tx>(handlers, from.hasTypes),
  }
  const repeats = { name: `repeats of ${from.name}`, ms: from.repeatsForMs }
  engine.horizons.state(`Route "${name}"`, { retentionMs }, [], [repeats])
  return setup
}

function retentionOf({ from: { name, repeatsForMs }, retentionMs }: WebhookSettings): number {
  if (retentionMs === undefined) return Math.min(RETENTION_MAX_MS, Math.max(RETENTION_MIN_MS, repeatsForMs + MARGIN_MS))
  if (retentionMs >= repeatsForMs) return retentionMs
  const message = `webhook: retentionMs is ${duration(retentionMs)}, but ${name} can send an event again for ${duration(repeatsForMs)}`
  throw new OnceError('HORIZON_TOO_SHORT', message, { hint: 'Raise retentionMs, or remove the option.' })
}

function handlerFinder<Tx>(handlers: unknown, hasTypes: boolean): Setup<Tx>['handlerOf'] {
  if (typeof handlers === 'function') return () => handlers as WebhookHandler<Tx, unknown>
  const isObject = typeof handlers === 'object' && handlers !== null && !Array.isArray(handlers)
  const byType = new Map<unknown, WebhookHandler<Tx, unknown>>(isObject ? Object.entries(handlers) : [])
  if (byType.size === 0) throw new TypeError(`webhook takes a handler, or handlers by type, got ${describe(handlers)}`)
  if (!hasTypes) throw new TypeError("webhook: handlers by type need the provider's option type")
  for (const [type, handler] of byType) {
    if (typeof handler !== 'function') throw new TypeError(`webhook: the handler of ${shown(type)} is not a function`)
    // Such a handler would never run, and its events would be acknowledged.
    if (String(type).includes('*')) throw new TypeError('webhook: types have no wildcards; pass one function instead')
  }
  return ({ type, subtype }) => byType.get(subtype) ?? byType.get(type)
}
