/**
 * Batch: many messages in one transaction. When that does not work out, fewer are tried together, down to one; then it is
 * a message like any other (./processor.ts). (SC41, SC46)
 *
 * @module
 */

import type { InboxStore } from '../../contracts/store/inbox.ts'
import { isTrouble, type Work } from './attempt.ts'
import type { Envelope } from './envelope.ts'
import type { MessageEvents } from './message-events.ts'
import { type Disposition, LOSSES_MAX, type Processor, type Tried, waitingRow } from './processor.ts'

export interface BatchHost<Tx> {
  readonly store: Pick<InboxStore<Tx>, 'wait'>
  readonly runner: Processor<Tx>
  readonly tell: MessageEvents
  readonly consumer: string
  /** How soon a message that stands behind another is looked at again, milliseconds. */
  readonly pollMs: number
}

type Dispositions = Map<Envelope, Disposition>

export class BatchProcessor<Tx> {
  readonly #host: BatchHost<Tx>

  constructor(host: BatchHost<Tx>) {
    this.#host = host
  }

  /** Never throws. None of the messages is claimed: such a one runs in a transaction of its own. */
  async run(items: readonly Envelope[], work: Work<Tx>): Promise<Dispositions> {
    const into: Dispositions = new Map()
    await this.#together(items, work, into)
    return into
  }

  async #together(items: readonly Envelope[], work: Work<Tx>, into: Dispositions): Promise<void> {
    const [first] = items
    if (first === undefined) return
    const startedMs = performance.now()
    const result = await this.#host.runner.attempted(items, work)
    const many = items.length > 1
    switch (result.kind) {
      case 'committed':
      case 'refused':
        // One of them is being worked on elsewhere: alone, the others need not wait for it.
        if (many && result.verdicts.includes('busy')) return await this.#each(items, work, into)
        return await this.#settle(items, result, startedMs, into)
      case 'failed':
        if (many) return await this.#split(items, work, result.error, into)
        break
      case 'connectionLost':
        if (many && first.losses >= LOSSES_MAX) return await this.#each(items, work, into)
        break
      case 'unfit':
        if (many) return await this.#each(items, work, into)
        break
      case 'fenced':
      case 'stopped':
      case 'trouble':
      case 'unresolved':
        break
    }
    for (const item of items) into.set(item, await this.#host.runner.settle(item, result))
  }

  async #each(items: readonly Envelope[], work: Work<Tx>, into: Dispositions): Promise<void> {
    for (const item of items) {
      item.marksFirst = true
      into.set(item, await this.#host.runner.one(item, work))
    }
  }

  /**
   * Messages whose bodies could not be read need no halving; the others are tried in two halves, in order, so that what
   * stands behind a failing message of its key still does.
   */
  async #split(items: readonly Envelope[], work: Work<Tx>, error: unknown, into: Dispositions): Promise<void> {
    const { runner, tell, consumer } = this.#host
    tell.split(consumer, items.length, error)
    const readable: Envelope[] = []
    for (const item of items) {
      const { undecodable } = item.message
      if (undecodable === undefined) readable.push(item)
      else into.set(item, await runner.settle(item, { kind: 'failed', error: undecodable }))
    }
    if (readable.length < items.length) return await this.#together(readable, work, into)
    const middle = Math.ceil(items.length / 2)
    await this.#together(items.slice(0, middle), work, into)
    await this.#together(items.slice(middle), work, into)
  }

  async #settle(
    items: readonly Envelope[],
    result: Extract<Tried, { kind: 'committed' | 'refused' }>,
    startedMs: number,
    into: Dispositions,
  ): Promise<void> {
    const { runner, tell } = this.#host
    const behind: Envelope[] = []
    for (const [index, item] of items.entries()) {
      const verdict = result.verdicts[index] ?? 'busy'
      if (verdict === 'new' && result.kind === 'committed') {
        tell.applied(item, result, startedMs)
        into.set(item, { kind: 'done' })
      } else if (verdict === 'behind') {
        behind.push(item)
      } else {
        into.set(item, await runner.settle(item, { kind: 'refused', verdicts: [verdict] }))
      }
    }
    if (behind.length > 0) await this.#waitTogether(behind, into)
  }

  /** Many messages that stand behind others of their keys: one statement, in their order. */
  async #waitTogether(items: readonly Envelope[], into: Dispositions): Promise<void> {
    const { store, runner, tell, pollMs } = this.#host
    const next = { reason: 'behind', dueInMs: pollMs } as const
    try {
      const results = await store.wait(items.map((item) => waitingRow(item, next, 0, undefined)))
      for (const [index, item] of items.entries()) {
        if (results[index] === 'mismatch') {
          into.set(item, await runner.settle(item, { kind: 'refused', verdicts: ['mismatch'] }))
          continue
        }
        tell.waiting(item, next, undefined)
        into.set(item, { kind: 'done' })
      }
    } catch (error) {
      // When it is one message that the store will not take, the others need not wait for it.
      const verdicts = ['behind'] as const
      for (const item of items) {
        into.set(
          item,
          isTrouble(error) ? { kind: 'trouble', error } : await runner.settle(item, { kind: 'refused', verdicts }),
        )
      }
    }
  }
}
