/**
 * Erase: empties the stored data of a tenant or a customer, in batches. Unfinished work keeps its data, because money may
 * depend on it, and is reported. A key stays in use until its retention ends, so a late retry never runs again. (I1, I13)
 *
 * @module
 */

import type { Act } from '../../../contracts/store/act.ts'
import type { Eraser, MessagePlace, OperationLeft, StoredMessage } from '../../../contracts/store/eraser.ts'
import type { KeyRing } from '../../../encryption/key-ring.ts'
import { refuseUnknownOptions } from '../../../shared/options.ts'
import type { Engine } from '../../operation/engine.ts'
import { identify, type ScopeInput, scopeParts } from '../../operation/identity.ts'
import { checkAct } from '../act.ts'
import { checkMatches, isMatch, type MessageMatch } from './match.ts'
import { ERASE_OPTIONS, type EraseOptions } from './options.ts'

/** Whose data to erase. It needs `scope`, `messages` or both. */
export interface EraseReference {
  /** The operations, requests and jobs whose scope begins with these parts: `'acme'` includes `['acme', 'POST /orders']`. */
  readonly scope?: ScopeInput | undefined
  /** Only the operation with this key, in exactly that scope. */
  readonly key?: string | undefined
  /** The messages that match one of these. Without it, no message is looked at. */
  readonly messages?: MessageMatch | readonly MessageMatch[] | undefined
}

/** Something that keeps its data. Finish or discard it, and erase again. */
export interface NotErased {
  readonly of: 'operation' | 'outbox' | 'inbox'
  /** As `list` shows it. */
  readonly id: string
  /** docs/operate/stored-data.md explains each reason. */
  readonly reason: OperationLeft | 'unpublished' | 'waiting' | 'quarantined' | 'unreadable'
}

export interface EraseReport {
  /** Operations, requests and jobs that this call erased, or would erase with `dryRun`. */
  readonly operations: number
  /** Published and discarded messages, and results of consumers. */
  readonly messages: number
  /** The first 1_000 that keep their data. */
  readonly left: readonly NotErased[]
  readonly leftCount: number
  /** True if everything was looked at, and nothing is left. */
  readonly complete: boolean
}

const LEFT_MAX = 1_000
/** In the order in which messages move, so that one which moves during the search is met again. */
const PLACES: readonly MessagePlace[] = ['outbox', 'waiting', 'inboxQuarantine', 'history', 'discarded', 'results']

/** Implements `once.admin.erase`. */
export async function erase<Tx>(
  { store, ring }: Engine<Tx>,
  reference: EraseReference,
  options: EraseOptions,
): Promise<EraseReport> {
  checkAct(options)
  const { actor, reason, dryRun, batchRows, signal } = ERASE_OPTIONS.read('once.admin.erase', options)
  const { operations, matches } = checked(reference)
  const eraser = await store.eraser?.()
  if (eraser === undefined) throw new TypeError('this store does not support once.admin.erase')
  const erasing = new Erasing(eraser, dryRun ? undefined : { actor, reason }, batchRows, signal)
  if (operations !== undefined) await erasing.operations(operations)
  if (matches !== undefined) for (const place of PLACES) await erasing.messages(place, matches, ring)
  return erasing.report
}

interface Operations {
  readonly scope: string
  readonly id?: string
}

function checked(reference: EraseReference): {
  readonly operations: Operations | undefined
  readonly matches: readonly MessageMatch[] | undefined
} {
  refuseUnknownOptions('once.admin.erase', reference, ['scope', 'key', 'messages'])
  const { scope, key, messages } = reference
  if (scope === undefined && (messages === undefined || key !== undefined)) {
    throw new TypeError('once.admin.erase needs scope, messages or both; key needs scope')
  }
  const matches = messages === undefined ? undefined : checkMatches(messages)
  if (scope === undefined) return { operations: undefined, matches }
  // A variable that happens to be undefined must not turn one operation into a whole tenant.
  const operations = 'key' in reference ? identify(scope, key as string) : { scope: JSON.stringify(scopeParts(scope)) }
  return { operations, matches }
}

class Erasing {
  readonly #eraser: Eraser
  /** Undefined in a dry run. */
  readonly #act: Act | undefined
  readonly #limit: number
  readonly #signal: AbortSignal | undefined
  readonly #erased = { operations: 0, messages: 0 }
  readonly #left: NotErased[] = []
  #leftCount = 0
  #isStopped = false

  constructor(eraser: Eraser, act: Act | undefined, limit: number, signal: AbortSignal | undefined) {
    this.#eraser = eraser
    this.#act = act
    this.#limit = limit
    this.#signal = signal
  }

  get report(): EraseReport {
    const leftCount = this.#leftCount
    return { ...this.#erased, left: this.#left, leftCount, complete: leftCount === 0 && !this.#isStopped }
  }

  operations(named: Operations): Promise<void> {
    return this.#inBatches(async (after) => {
      const batch = await this.#eraser.operations({ ...named, limit: this.#limit, after }, this.#act)
      this.#erased.operations += batch.erased
      for (const one of batch.left) this.#leave({ of: 'operation', ...one })
      return batch.after
    })
  }

  messages(place: MessagePlace, matches: readonly MessageMatch[], ring: KeyRing | undefined): Promise<void> {
    const isFinished = place === 'history' || place === 'discarded' || place === 'results'
    return this.#inBatches(async (after) => {
      const page = await this.#eraser.messages(place, { limit: this.#limit, after })
      const found: StoredMessage[] = []
      for (const message of page.messages) {
        const match = isMatch(message, matches, ring)
        const { id } = message
        const of = message.of === 'result' ? 'inbox' : message.of
        if (match === 'unreadable') this.#leave({ of, id, reason: match })
        else if (match && isFinished && !(message.of === 'result' && message.waits)) found.push(message)
        else if (match) this.#leave({ of, id, reason: whyUnfinished(message) })
      }
      if (isFinished && found.length > 0) {
        const act = this.#act
        this.#erased.messages += act === undefined ? found.length : await this.#eraser.eraseMessages(place, found, act)
      }
      return page.after
    })
  }

  async #inBatches(batch: (after: string | undefined) => Promise<string | undefined>): Promise<void> {
    let after: string | undefined
    do {
      this.#isStopped ||= this.#signal?.aborted === true
      if (this.#isStopped) return
      after = await batch(after)
    } while (after !== undefined)
  }

  #leave(one: NotErased): void {
    this.#leftCount += 1
    if (this.#left.length < LEFT_MAX) this.#left.push(one)
  }
}

function whyUnfinished({ of, isQuarantined }: StoredMessage): NotErased['reason'] {
  if (isQuarantined) return 'quarantined'
  return of === 'outbox' ? 'unpublished' : 'waiting'
}
