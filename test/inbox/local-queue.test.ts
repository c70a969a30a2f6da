/** The books of what a consumer holds, where the order of rare events matters. */
import { expect, test } from 'vitest'
import type { Delivery } from '../../src/contracts/broker/contract.ts'
import { type Envelope, examine } from '../../src/domain/inbox/envelope.ts'
import { LocalQueue } from '../../src/domain/inbox/local-queue.ts'
import { eventually } from '../eventually.ts'
import { delivered } from './delivered.ts'

const SETTINGS = {
  consumer: 'billing',
  decode: undefined as never,
  identify: undefined,
  typeOf: undefined,
  contentOf: undefined,
  orderBy: undefined,
}

function arriving(
  hand: LocalQueue,
  parts: Partial<Delivery>,
): { readonly delivery: Delivery; readonly item: Envelope } {
  const delivery = delivered({ messageId: 'm', ...parts })
  const item = examine(delivery, SETTINGS)
  if ('reason' in item) throw new Error(item.error)
  hand.deliver(delivery, item)
  return { delivery, item }
}

test('R31: a message whose channel is lost while it waits for another try holds up no later delivery of it', async () => {
  const hand = new LocalQueue({ changed: () => {}, unheld: () => {} })
  const first = arriving(hand, { redelivered: true })
  expect(hand.takeSuspect()).toBe(first.item)
  hand.startAlone(first.item)
  hand.pause(first.item, 1)
  await eventually('its pause is over', () => hand.hasSuspects)
  expect(hand.lose([first.delivery])).toBe(1)
  expect(hand.takeSuspect()).toBeUndefined()
  const again = arriving(hand, { redelivered: false })
  expect(hand.take(1)).toEqual([again.item])
  hand.settled([again.item])
  expect([hand.waiting, hand.marks()]).toEqual([0, []])
})
