/**
 * Stored event: the scope, key and payload of the job that keeps an event.
 *
 * @module
 */

import { encryptedPayload } from '../../domain/job/encryption/encrypted.ts'
import type { DefinedKind, Job } from '../../domain/job/kind.ts'
import { encodeJob } from '../../domain/job/payload/encode-job.ts'
import type { Engine } from '../../domain/operation/engine.ts'
import { newJob } from '../../domain/operation/new-job-record.ts'
import { newAttempt } from '../../domain/operation/operation.ts'
import { fingerprint } from '../../fingerprint/fingerprint.ts'
import { inOwnWords } from '../../shared/error-name.ts'
import { OnceError } from '../../shared/errors.ts'
import { parseExactly, stringifyExactly } from '../../shared/exact-json.ts'
import { backoffMs, pause } from '../../shared/waiting.ts'
import { NO_BODY } from '../response/response.ts'
import { keyOf, PARKED, type Scoped } from './apply.ts'
import { senderScope, sendersOf } from './id-collisions.ts'
import type { WebhookEvent } from './provider.ts'
import type { Setup } from './setup.ts'

/** Stands for the route's scope if its function has thrown. The job calls it again. */
export const NO_SCOPE = 'webhook-without-scope'

const TRIES_MAX = 5
const RETRY = { minMs: 20, maxMs: 1_000 }

export interface StoredEvent extends Scoped {
  /** Of the post, if a function finds the secrets of a route without a scope. */
  readonly path?: string | undefined
  /** Absent up to 0.6.0, whose jobs must finish with the empty post that it gave their handlers. */
  readonly refusesPost?: true | undefined
}

/**
 * Without the post: its headers and query may hold credentials, and its body other events. A `bigint` keeps its digits.
 *
 * @param sender - Gives the job an id of its own, if another event has the event's id.
 */
export function parkedJobOf(
  route: Pick<Setup<unknown>, 'from' | 'scope'>,
  scoped: Scoped,
  sender?: string,
): Job<string> {
  const { event, subtype, scope, former, secretHashes = route.from.secretHashes } = scoped
  const { id, type, payload, account, endpoint } = event
  const needsPath = route.scope === undefined && route.from.secretHashes.length === 0 && secretHashes.length > 0
  const stored = {
    event: { id, type, payload, account, endpoint },
    subtype,
    scope,
    former,
    secretHashes: sendersOf(secretHashes),
    refusesPost: true,
    path: needsPath ? event.url.split('?', 1)[0] : undefined,
  }
  const owner = sender === undefined ? scope : senderScope(scope, sender)
  return { scope: [...owner, PARKED], key: keyOf(id), payload: stringifyExactly(stored) }
}

export function storedEventOf(text: string): StoredEvent {
  const stored = parseExactly(text) as StoredEvent
  return { ...stored, event: { ...stored.event, url: '', headers: {}, body: NO_BODY } }
}

/** An empty header could pass for a missing one, and give a wrong result. */
export function withoutPost(event: WebhookEvent): WebhookEvent {
  const names = ['url', 'headers', 'body', ...(event.payload === undefined ? ['payload'] : [])]
  const refuse = (name: string) => () => {
    const next =
      name === 'payload'
        ? ', because it exceeds jobPayloadBytesMax or is nested too deeply'
        : '. Read id, type and payload instead'
    throw inOwnWords(new TypeError(`a kept webhook event has no ${name}${next}`))
  }
  const members = names.map((name) => [name, { get: refuse(name), enumerable: false }] as const)
  return Object.defineProperties({ ...event }, Object.fromEntries(members))
}

/**
 * Unlike `kind.start`, it takes any delay, and does not compare payloads. Returns the job's id.
 *
 * @param how.origin - Becomes the fingerprint, which is all that remains of a job that has ended.
 */
export async function storeJob<Tx>(
  engine: Engine<Tx>,
  { name, settings }: DefinedKind<Tx>,
  job: Job<string>,
  how: { readonly version: number; readonly delayMs: number; readonly origin: string | null },
): Promise<string> {
  const { scope, key } = job
  const attempt = newAttempt({ scope, key, fingerprint: fingerprint(how.origin) })
  const text = encodeJob(key, job.payload, engine.jobPayloadBytesMax)
  const payload = settings.encryption ? encryptedPayload(text, name, attempt.scope, settings.encryption) : text
  const stored = newJob(engine, { attempt, key, kind: name, payload, retentionMs: settings.retentionMs }, how.version)
  for (let tries = 1; tries <= TRIES_MAX; tries++) {
    const answer = await engine.store.jobs.enqueue(stored, how.delayMs)
    if (answer === 'stored' || answer === 'exists') return attempt.id
    await pause(backoffMs(tries, RETRY))
  }
  throw new OnceError('OPERATION_IN_PROGRESS', 'Another delivery is storing this event')
}
