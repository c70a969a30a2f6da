/**
 * Redrive: a worker applies a kept event, if the event is its route's.
 *
 * Without a scope only the secrets show that. If they leave a doubt, the job is parked again with a reason that asks a person.
 *
 * @module
 */

import { GivenBack } from '../../domain/lease/release-without-failure.ts'
import type { Engine } from '../../domain/operation/engine.ts'
import { EXPIRED } from '../../domain/operation/expired/permit.ts'
import { isHeldReason, OTHER_SECRET, OTHER_TYPE, SHARED_ID } from '../../domain/stored/parked-webhook-reasons.ts'
import { hash } from '../../shared/crypto.ts'
import { inOwnWords } from '../../shared/error-name.ts'
import { type Applied, type Applier, type Scoped, scopeOf } from './apply.ts'
import { areOthers, type Origin, plainType, senderScope, sendersOf } from './id-collisions.ts'
import { HELD_VERSION } from './park-ambiguous-repeat.ts'
import type { Setup } from './setup.ts'
import { SharedJobKind } from './shared-job-kind.ts'
import { NO_SCOPE, type StoredEvent, withoutPost } from './stored-event.ts'

const FORMER_ID =
  'release 0.2.0 parked this event under an id that another event may have used; have the provider send it again, and cancel this job'
const OTHER_SCOPE = "the event has another route's scope; redrive it while only that route's worker runs"
const NO_OWNER =
  "once.work() cannot tell whose event this is, because the route's scope has failed or needs the post; redrive it while once.worker({ kinds: [route.parked] }) runs for its route"
const NOT_OURS = 'its event may belong to another route'

export const ownerUnknown = (): GivenBack => new GivenBack('parked', NO_OWNER, NOT_OURS)

interface Redriven {
  readonly id: string
  readonly version: number
  /** The program has given this route's kind to a worker. `once.work` takes it without knowing the routes of other processes. */
  readonly isChosen: boolean
}

/** With the reason for which its job last waited. */
type Due = StoredEvent & { readonly reason: string | null | undefined }

export class Redrive<Tx> {
  readonly sharedKind: SharedJobKind = new SharedJobKind()
  readonly setup: Setup<Tx>
  readonly #engine: Engine<Tx>
  readonly #applier: Applier<Tx>

  constructor(engine: Engine<Tx>, setup: Setup<Tx>, applier: Applier<Tx>) {
    this.#engine = engine
    this.setup = setup
    this.#applier = applier
  }

  /** Whether the event is this route's, as far as that can be told without its post. */
  async owns(stored: StoredEvent): Promise<boolean> {
    const { scope } = this.setup
    if (!this.#handles(stored) || this.#lacksSecret(stored)) return false
    return stored.scope[0] === NO_SCOPE ? typeof scope === 'function' : (await this.#scopeAgainst(stored)) === 'same'
  }

  async run({ id, version, isChosen }: Redriven, kept: StoredEvent): Promise<void> {
    const { from, scope } = this.setup
    const { event, secretHashes: senders = [], path = '' } = kept
    const reason = await this.#reasonOf(id)
    // The route of another process may have this secret and other types.
    if (!this.#handles(kept) && this.sharedKind.offer(id))
      throw new GivenBack('processing', reason ?? 'put back', NOT_OURS)
    const needsScope = kept.scope[0] === NO_SCOPE && typeof scope === 'function'
    const stored = { ...kept, reason, ...(needsScope && { scope: await scopeOf(this.setup, withoutPost(event)) }) }
    const goesBySecrets = senders.length > 0 && stored.scope[0] === `webhook:${from.name}`
    if (!goesBySecrets && !isChosen) await this.#leaveToOtherRoute(id, stored)
    if (!goesBySecrets) return await this.#applyByScope(stored)

    const ofEndpoint = (await from.lookUpHashes?.(event.endpoint, path)) ?? []
    const own = sendersOf(ofEndpoint.length > 0 ? ofEndpoint : from.secretHashes)
    const hasSecret = !areOthers(own, senders)
    if (hasSecret && scope === undefined) this.sharedKind.restart()
    else if (this.sharedKind.offer(id)) throw new GivenBack('processing', reason ?? 'put back', NOT_OURS)
    const isAdopted = reason === OTHER_SECRET && scope === undefined
    if (!hasSecret && !isAdopted) throw new GivenBack('parked', OTHER_SECRET, NOT_OURS)

    const isHeld = version === HELD_VERSION
    if (scope === undefined) {
      const secretHashes = [...new Set([...senders, ...own])]
      const recorded = await this.#applyOnce(
        { ...stored, secretHashes },
        isHeld || (isHeldReason(reason) && reason !== OTHER_TYPE),
        isHeld,
      )
      // This worker's route has had the event, which says nothing about the route that parked it.
      if (!hasSecret && areOthers(recorded, senders)) throw new GivenBack('parked', OTHER_SECRET, NOT_OURS)
    } else if (isHeld) {
      // The route has got its scope since, and later deliveries look for their record there.
      await this.#apply({ ...stored, former: undefined, scope: await scopeOf(this.setup, withoutPost(event)) })
    } else await this.#applyByScope(stored)
  }

  /** Parks a job that is older than the retention, unless a person has redriven it: a delivery's record may have expired since. */
  async #reasonOf(id: string): Promise<string | null | undefined> {
    const { jobs } = this.#engine.store
    const job = await jobs.find(id)
    const isOld = job !== undefined && job.ageMs >= this.setup.policy.transaction.retentionMs
    if (!isOld || (await jobs.history(id)).some(({ event }) => event === 'redriven')) return job?.reason
    throw new GivenBack(
      'parked',
      EXPIRED,
      'its event is older than retentionMs, and a later delivery may have applied it',
    )
  }

  /**
   * Takes the first id that no other sender has. The ids are numbered, so that two jobs of one route meet at one record even if
   * its secrets have changed between them. Returns the senders of the record that made the event a repeat.
   */
  async #applyOnce(scoped: Due, mayShare: boolean, isHeld: boolean): Promise<Origin['senders']> {
    let applied = await this.#apply(scoped)
    // An erasure removes the senders from the record, but a held event is known to have met others.
    let isTaken = applied.isOfOthers || (isHeld && applied.replayed && applied.first.senders === undefined)
    if (isTaken && !mayShare)
      throw new GivenBack('parked', SHARED_ID, "a route with other secrets has stored its event's id")
    for (let place = 2; isTaken; place++) {
      applied = await this.#apply({ ...scoped, former: undefined, scope: senderScope(scoped.scope, place) })
      isTaken = applied.isOfOthers
    }
    return applied.first.senders
  }

  /** Routes of one provider whose scopes are functions share the name of their kind, so a worker can get the job of another. */
  async #applyByScope(scoped: Due): Promise<void> {
    if ((await this.#scopeAgainst(scoped)) === 'other') throw inOwnWords(new TypeError(OTHER_SCOPE))
    await this.#apply(scoped)
  }

  /** This route's scope for the event, against the stored one. A function that needs the post, or fails, proves nothing. */
  async #scopeAgainst(scoped: Scoped): Promise<'same' | 'other' | 'unknown'> {
    const own = await scopeOf(this.setup, withoutPost(scoped.event)).catch(() => undefined)
    if (own === undefined) return 'unknown'
    return JSON.stringify(own) === JSON.stringify(scoped.scope) ? 'same' : 'other'
  }

  /** The event's route may be in another process, or not be loaded yet. */
  async #leaveToOtherRoute(id: string, stored: Due): Promise<void> {
    const { reason } = stored
    const lacksSecret = typeof this.setup.scope === 'function' && this.#lacksSecret(stored)
    const compared = await this.#scopeAgainst(stored)
    if (!lacksSecret && compared === 'same') return this.sharedKind.restart()
    if (this.sharedKind.offer(id)) throw new GivenBack('processing', reason ?? 'put back', NOT_OURS)
    if (compared === 'unknown') throw ownerUnknown()
    if (compared === 'same' && reason !== OTHER_SECRET) throw new GivenBack('parked', OTHER_SECRET, NOT_OURS)
  }

  #handles({ event: { type }, subtype }: StoredEvent): boolean {
    return this.setup.handlerOf({ type, subtype }) !== undefined
  }

  #lacksSecret({ secretHashes: senders = [] }: StoredEvent): boolean {
    const own = sendersOf(this.setup.from.secretHashes)
    return own.length > 0 && senders.length > 0 && areOthers(own, senders)
  }

  async #apply(due: Due): Promise<Applied> {
    const { event, subtype, reason, refusesPost } = due
    const handler = this.setup.handlerOf({ type: event.type, subtype })
    if (handler === undefined) throw inOwnWords(new TypeError('the route has no handler for this type'))
    const shown = refusesPost ? withoutPost(event) : event
    // The event's age was judged when it was kept.
    const apply = (scoped: Scoped) =>
      this.#applier.apply({ ...scoped, madeAt: new Date() }, (_event, context) => handler(shown, context))
    const applied = await apply(due)
    if (applied.metPlaceholder) throw inOwnWords(new TypeError(FORMER_ID))
    // An erasure removes the type from the record.
    const isErased = applied.replayed && applied.first.eventType === undefined
    if (!applied.isOfOtherType && !(isErased && reason === OTHER_TYPE)) return applied
    if (reason !== OTHER_TYPE) throw new GivenBack('parked', OTHER_TYPE, 'an event of another type has its id')
    const type = hash('sha256', String(plainType(event.type)), 'hex').slice(0, 8)
    return await apply({ ...due, former: undefined, scope: senderScope(due.scope, type) })
  }
}
