/**
 * Queue handover: lets the handler replace a plain queue of the drill with its own declaration.
 *
 * The drill creates its queues before the handler starts, because many handlers do not declare them. RabbitMQ refuses a
 * second declaration with other arguments, such as dead letters or the type `quorum`. So the plain queue is deleted first,
 * if the drill has not used it yet.
 *
 * @module
 */

import { bounded } from '../../../src/shared/waiting.ts'

/** Returns the function to call after the broker has answered the declaration, or undefined if the queue must stay. */
export type HandOver = (queue: string) => (() => void) | undefined

export interface QueueHandover {
  readonly handOver: HandOver
  /** Resolves when the drill may use the queue. From this call on, the queue is not handed over. */
  use(queue: string): Promise<void>
}

/** The longest wait for the answer to a declaration, whose process may have died. */
const DECLARE_MS = 5_000

/** @param queues - The queues that the drill has created for this run. */
export function createQueueHandover(queues: readonly string[]): QueueHandover {
  const unused = new Set(queues)
  const declaring = new Map<string, Promise<void>>()
  return {
    handOver(queue) {
      if (!unused.delete(queue)) return undefined
      const { promise, resolve: declared } = Promise.withResolvers<void>()
      declaring.set(queue, promise)
      return declared
    },
    async use(queue) {
      unused.delete(queue)
      const declared = declaring.get(queue)
      if (declared !== undefined) await bounded(declared, DECLARE_MS)
      declaring.delete(queue)
    },
  }
}
