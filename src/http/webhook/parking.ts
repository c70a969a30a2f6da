/**
 * Parking: an event that keeps failing, or is older than the retention, becomes a parked job. Its post can be acknowledged
 * then, and the provider goes on to later events.
 *
 * The failed transaction leaves nothing, so each failure is counted by a small record of its own, which expires. The job
 * applies the event under the event's own id, so a redrive and a late delivery cannot both take effect.
 *
 * @module
 */

import { decryptedPayload } from '../../domain/job/encrypted.ts'
import { type Job, type Kind, OUR_KEYS } from '../../domain/job/kind.ts'
import { jobOf } from '../../domain/job/stored-job.ts'
import { EVENT_NAME } from '../../domain/operation/call.ts'
import { engineOf } from '../../domain/operation/engine.ts'
import { identify, SCOPE_PARTS_MAX } from '../../domain/operation/identity.ts'
import type { Once } from '../../once.ts'
import { hash } from '../../shared/crypto.ts'
import { inOwnWords } from '../../shared/error-name.ts'
import { isOnceError } from '../../shared/errors.ts'
import { parseExactly, stringifyExactly } from '../../shared/exact-json.ts'
import { NO_BODY } from '../response/response.ts'
import { type Applier, keyOf, type Scoped, scopeOf } from './apply.ts'
import type { Setup } from './setup.ts'
import { originOf, reportSharedId, sendersOf } from './shared-id.ts'

/** The kind of job of a route's parked events. */
export type ParkedEvents<Tx> = Kind<Tx, string, void>

const PARKED = 'parked'
/** The provider's ids may be sequential, so the check for weak keys is skipped. */
const PROVIDERS_IDS = { [OUR_KEYS]: true }

const SHARED_ID =
  'release 0.2.0 parked this event under an id that another event may have used; have the provider send it again, and cancel this job'

export class Parking<Tx> {
  readonly #once: Once<Tx>
  readonly #setup: Setup<Tx>
  readonly #applier: Applier<Tx>
  /** The errors of the events that this process is parking, by the job's payload. */
  readonly #causes: Map<string, unknown> = new Map()
  #kind: ParkedEvents<Tx> | undefined

  constructor(once: Once<Tx>, setup: Setup<Tx>, applier: Applier<Tx>) {
    this.#once = once
    this.#setup = setup
    this.#applier = applier
  }

  /** Defined at first use, so that a route which parks nothing lists no job among the horizons. */
  get kind(): ParkedEvents<Tx> {
    const { name, encryption, policy } = this.#setup
    this.#kind ??= this.#once.define(name.replaceAll(/[^\w-]/g, '.'), {
      ...PROVIDERS_IDS,
      failuresMax: 1,
      whenExpired: 'keep',
      retentionMs: policy.transaction.retentionMs,
      horizonMs: 0,
      encryption,
      handler: (_op, stored: string) => this.#apply(stored),
    })
    return this.#kind
  }

  /** Whether the event was parked, has ended and was erased. If an operator ended it, it has no record under its own id. */
  async isErased({ scope, event, former }: Scoped): Promise<boolean> {
    const { failuresMax, keepsExpired } = this.#setup
    if (failuresMax === undefined && !keepsExpired) return false
    return (
      (await this.#isErased(scope, event.id)) ||
      (former !== undefined && (await this.#isErased(former.scope, former.id)))
    )
  }

  /** Parks an event that is older than the retention. */
  async expired(scoped: Scoped): Promise<void> {
    const job = { ...parkedJobOf(this.#setup, scoped), madeAt: scoped.madeAt }
    await this.kind.start(job).catch((error: unknown) => this.#acceptStoredJob(scoped, error))
  }

  /** Counts a failure, and returns whether the event is parked. */
  async failed(scoped: Scoped, cause: unknown): Promise<boolean> {
    if (!(await this.#isLastFailure(scoped))) return false
    const job = { ...parkedJobOf(this.#setup, scoped), madeAt: new Date() }
    this.#causes.set(job.payload, cause)
    try {
      await this.kind.run(job)
    } catch (error) {
      if (error !== cause) await this.#acceptStoredJob(scoped, error)
    } finally {
      this.#causes.delete(job.payload)
    }
    return true
  }

  /** Other content proves no other event, because providers change members between deliveries. So sender and type are compared. */
  async #acceptStoredJob(scoped: Scoped, error: unknown): Promise<void> {
    if (!showsStoredJob(error)) throw error
    if (!isOnceError(error, 'IDEMPOTENCY_KEY_REUSED')) return
    const setup = this.#setup
    const first = await this.#parkedAs(scoped)
    if (first === undefined) return
    reportSharedId(engineOf('webhook', this.#once).reporter, setup, originOf(setup, scoped), originOf(setup, first))
  }

  async #parkedAs({ scope, event }: Scoped): Promise<Scoped | undefined> {
    const { jobs } = engineOf('webhook', this.#once).store
    const job = await jobs.find(identify([...scope, PARKED], keyOf(event.id)).id)
    const { ring } = this.#setup.policy
    try {
      return job && scopedOf(String(jobOf(decryptedPayload(job, ring && { ring, outcome: false })).payload))
    } catch {
      // This process lacks the job's key, and another delivery would not change that.
      return undefined
    }
  }

  async #isErased(scope: readonly string[], id: string): Promise<boolean> {
    if (scope.length >= SCOPE_PARTS_MAX) return false
    const { operations } = engineOf('webhook', this.#once).store
    const record = await operations.lookup(identify([...scope, PARKED], keyOf(id)).id)
    return record?.fingerprint.value.byteLength === 0
  }

  async #apply(stored: string): Promise<void> {
    // The first run only stores the cause with the job.
    if (this.#causes.has(stored)) throw this.#causes.get(stored)
    const scoped = scopedOf(stored)
    if (await this.#isOfAnotherRoute(scoped)) {
      throw inOwnWords(
        new TypeError("the event has another route's scope; redrive it while only that route's worker runs"),
      )
    }
    const handler = this.#setup.handlerOf({ type: scoped.event.type, subtype: scoped.subtype })
    if (handler === undefined) throw inOwnWords(new TypeError('the route has no handler for this type any more'))
    // The redrive is the operator's decision that the event's age does not matter.
    const { metPlaceholder } = await this.#applier.apply({ ...scoped, madeAt: new Date() }, handler)
    if (metPlaceholder) throw inOwnWords(new TypeError(SHARED_ID))
  }

  /** Routes of one provider whose scopes are functions share the name of their kind, so a worker can get the job of another. */
  async #isOfAnotherRoute({ event, scope }: Scoped): Promise<boolean> {
    const notStored = {
      get() {
        throw new TypeError('a parked event has no post')
      },
      enumerable: false,
    }
    const withoutPost = Object.defineProperties({ ...event }, { url: notStored, headers: notStored, body: notStored })
    // A function that needs the post, or fails, proves nothing.
    const own = await scopeOf(this.#setup, withoutPost).catch(() => scope)
    return JSON.stringify(own) !== JSON.stringify(scope)
  }

  async #isLastFailure({ scope, event }: Scoped): Promise<boolean> {
    const { failuresMax, policy } = this.#setup
    if (failuresMax === undefined) return false
    const id = hash('sha256', keyOf(event.id), 'hex')
    const options = {
      whenInProgress: 'wait',
      retentionMs: policy.transaction.retentionMs,
      horizonMs: 0,
      [EVENT_NAME]: null,
    } as const
    for (let failure = 1; failure < failuresMax; failure++) {
      const count = { scope: [...scope, 'failures'], key: `${id}:${failure}`, payload: null }
      const { replayed } = await this.#once.transaction(count, () => null, options).catch(countedIfErased)
      if (!replayed) return false
    }
    return true
  }
}

function parkedJobOf({ from }: Pick<Setup<unknown>, 'from'>, scoped: Scoped): Job<string> {
  const payload = textOf({ ...scoped, secretHashes: scoped.secretHashes ?? from.secretHashes })
  return { scope: [...scoped.scope, PARKED], key: keyOf(scoped.event.id), payload }
}

function countedIfErased(error: unknown): { readonly replayed: true } {
  if (isOnceError(error, 'ERASED')) return { replayed: true }
  throw error
}

function showsStoredJob(error: unknown): boolean {
  return (
    isOnceError(error) && ['OPERATION_PARKED', 'IDEMPOTENCY_KEY_REUSED', 'NOT_APPLIED', 'ERASED'].includes(error.code)
  )
}

/** Without the post: its headers may hold credentials, and its body other events. A `bigint` keeps its digits. */
function textOf({ event, subtype, scope, former, secretHashes }: Scoped): string {
  const { id, type, payload, account, endpoint } = event
  const sender = secretHashes && { secretHashes: sendersOf(secretHashes) }
  return stringifyExactly({ event: { id, type, payload, account, endpoint }, subtype, scope, former, ...sender })
}

function scopedOf(text: string): Scoped {
  const stored = parseExactly(text) as Scoped
  return { ...stored, event: { ...stored.event, url: '', headers: {}, body: NO_BODY } }
}
