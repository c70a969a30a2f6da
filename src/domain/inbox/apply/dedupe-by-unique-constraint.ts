/**
 * Dedupe by unique constraint: a consumer whose own table shows that a message was applied, so that no mark is written. (R32)
 *
 * @module
 */

import type { InboxStore } from '../../../contracts/store/inbox/inbox-store.ts'
import { inOwnWords } from '../../../shared/error-name.ts'
import type { Outbox } from '../../outbox/buffer.ts'
import type { Message } from '../../outbox/message.ts'
import { workInTransaction } from '../../transaction/current-work.ts'
import type { Envelope } from '../message/envelope.ts'
import { markId } from '../message/identity.ts'
import { isStandIn } from '../message/is-stand-in-id.ts'

/** Whether the error of a handler, or of its COMMIT, is a violation of one of the constraints. */
export async function violates(
  store: Pick<InboxStore<unknown>, 'violates'>,
  error: unknown,
  constraints: readonly string[],
): Promise<boolean> {
  if (store.violates !== undefined) return await store.violates(error, constraints)
  const { code, constraint } = Object(error) as { readonly code?: unknown; readonly constraint?: unknown }
  return code === '23505' && constraints.some((name) => name === constraint)
}

/** Without its constraint a consumer would apply every repeat, and no error would show it. */
export async function requireConstraints(
  store: Pick<InboxStore<unknown>, 'missingConstraints'>,
  constraints: readonly string[],
): Promise<void> {
  const [missing] = (await store.missingConstraints?.(constraints)) ?? []
  if (missing === undefined) return
  const step = 'Check the name, and run your migrations before the consumer starts'
  throw new TypeError(`alreadyDone: the database has no valid unique constraint or index "${missing}". ${step}`)
}

/**
 * A handler without a mark may commit again for a repeat. Its events then get the ids of its first commit, so that their
 * consumers recognise them. Call this inside the work.
 *
 * @param isHarmless - No constraint rolls a repeat back.
 */
export function keepEventIds(outbox: Outbox, envelopes: readonly Envelope[], isHarmless: boolean): void {
  const mark = envelopes.length === 1 ? envelopes[0]?.mark : undefined
  const counts = new Map<string, number>()

  const identified = (message: Message): Message => {
    // `add` refuses it in its own words.
    if (typeof message !== 'object' || message === null) return message
    if (isHarmless && message.delivery === 'at-most-once') {
      throw refusal("a repeat would send it again, so it cannot have the delivery 'at-most-once'")
    }
    if (message.id !== undefined) return message
    if (mark === undefined || isStandIn(mark)) {
      // The failure splits the batch until each message is alone.
      if (isHarmless) throw refusal('in a batch it needs an id that is the same for a repeat')
      return message
    }
    // Counted by topic and key, because a repeat may skip an event that its first run added.
    const kind = JSON.stringify([message.topic, message.orderingKey])
    const count = (counts.get(kind) ?? 0) + 1
    counts.set(kind, count)
    return { ...message, id: asUuid(markId(mark.id, kind, String(count))) }
  }
  const withIds = <Given extends Message | readonly Message[]>(given: Given): Given =>
    (Array.isArray(given) ? given.map(identified) : identified(given as Message)) as Given

  // The object is changed, because `currentOutbox()` uses it too.
  const add = outbox.add.bind(outbox)
  outbox.add = ((given: Message) => add(withIds(given))) as Outbox['add']
  const work = workInTransaction()
  if (work !== undefined) work.withIds = withIds
}

/** Sets the version (8) and the variant, which validators of UUIDs check. */
export function asUuid(id: string): string {
  return `${id.slice(0, 14)}8${id.slice(15, 19)}8${id.slice(20)}`
}

function refusal(why: string): TypeError {
  return inOwnWords(new TypeError(`A handler with alreadyDone: 'harmless' added a message, but ${why}`))
}
