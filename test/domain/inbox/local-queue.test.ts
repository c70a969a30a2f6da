/** The local queue, in orders of events that are hard to provoke in a running consumer. */
import { expect, test } from 'vitest'
import type { Delivery } from '../../../src/contracts/broker/contract.ts'
import { LocalQueue } from '../../../src/domain/inbox/dispatch/local-queue.ts'
import { type Envelope, examine } from '../../../src/domain/inbox/message/envelope.ts'
import { delivered } from '../../support/scenes/delivered.ts'
import { fc } from '../../support/seeded-fast-check.ts'

const SETTINGS = {
  consumer: 'billing',
  decode: 'json',
  inflatedBytesMax: 1_000,
  identify: undefined,
  typeOf: undefined,
  contentOf: undefined,
  orderBy: true,
} as const

function add(queue: LocalQueue, parts: Partial<Delivery>, claimed = false): Envelope {
  const envelope = examine(delivered({ messageId: 'm', ...parts }), SETTINGS)
  if ('reason' in envelope) throw new Error(envelope.error)
  if (claimed) envelope.claim = { id: envelope.mark.id, owner: 'me', attempts: 1 }
  queue.add(envelope)
  return envelope
}

test('R31: a message whose channel is lost while it waits for another try holds up no later delivery of it', () => {
  const queue = new LocalQueue()
  const first = add(queue, { redelivered: true })
  expect(queue.takeSuspect()).toBe(first)
  queue.pause(first)
  queue.resume(first)
  expect(queue.hasSuspects).toBe(true)
  expect(queue.loseDeliveries([first.delivery as Delivery])).toBe(1)
  expect(queue.takeSuspect()).toBeUndefined()
  const again = add(queue, { redelivered: false })
  expect(queue.take(1)).toEqual([again])
  queue.settle([again])
  expect([queue.size, queue.startedIds()]).toEqual([0, []])
})

test('I5: a late failed renewal of an old claim leaves the new claim of the message alone', () => {
  const queue = new LocalQueue()
  const envelope = add(queue, { redelivered: true }, true)
  const renewing = queue.claims()
  queue.dropClaim(envelope)
  const claim = { id: envelope.mark.id, owner: 'me', attempts: 1 }
  queue.setClaim(envelope, claim)
  queue.loseClaims(renewing)
  expect(queue.takeSuspect()?.claim).toBe(claim)
  queue.settle([envelope])
  expect(queue.claims()).toEqual([])
})

const act = fc.oneof(
  fc.record({ kind: fc.constant('push' as const), key: fc.constantFrom('a', 'b', undefined), claimed: fc.boolean() }),
  fc.record({ kind: fc.constant('take' as const), count: fc.integer({ min: 1, max: 4 }) }),
  fc.record({ kind: fc.constant('done' as const), pick: fc.nat() }),
  fc.record({ kind: fc.constant('putBack' as const), pick: fc.nat() }),
)

test('I8: two takers never hold one key, and each key comes out in the order of arrival', async () => {
  await fc.assert(
    fc.property(fc.array(act, { maxLength: 80 }), (acts) => {
      const queue = new LocalQueue()
      const held: (readonly Envelope[])[] = []
      const finished = new Map<string, number>()
      let pushed = 0
      let taken = 0
      for (const one of acts) {
        if (one.kind === 'push') {
          pushed += 1
          add(queue, { messageId: String(pushed), orderingKey: one.key }, one.claimed)
        } else if (one.kind === 'take') {
          const batch = queue.take(one.count)
          expect(batch.length).toBeLessThanOrEqual(one.count)
          if (batch.some(({ claim }) => claim !== undefined)) expect(batch.length).toBe(1)
          for (const { key } of batch) {
            if (key !== undefined) expect(held.flat().some((other) => other.key === key)).toBe(false)
          }
          if (batch.length > 0) held.push(batch)
          taken += batch.length
        } else if (held.length > 0) {
          const [batch = []] = held.splice(one.pick % held.length, 1)
          if (one.kind === 'putBack') {
            queue.putBack(batch)
            taken -= batch.length
          } else {
            queue.settle(batch)
            for (const { key, message } of batch) {
              if (key === undefined) continue
              expect(Number(message.id)).toBeGreaterThan(finished.get(key) ?? 0)
              finished.set(key, Number(message.id))
            }
          }
        }
        expect(queue.size).toBe(pushed - taken)
      }
      const rest = queue.clear()
      expect(rest.length).toBe(pushed - taken)
      expect(queue.size).toBe(0)
    }),
    { numRuns: 1_000 },
  )
})

test('I8: a message does not wait for a running message of another key', () => {
  const queue = new LocalQueue()
  const [, second, other] = ['a', 'a', 'b'].map((orderingKey, no) => add(queue, { messageId: `m${no}`, orderingKey }))
  const running = queue.take(1)
  expect(queue.take(2)).toEqual([other])
  queue.settle(running)
  expect(queue.take(2)).toEqual([second])
})

test('I8: redelivered messages wait for a paused one of their key, and then go before new ones', () => {
  const queue = new LocalQueue()
  const [first, second, other] = ['a', 'a', 'b'].map((orderingKey, no) =>
    add(queue, { messageId: `m${no}`, orderingKey, redelivered: true }),
  ) as [Envelope, Envelope, Envelope]
  queue.pause(queue.takeSuspect() as Envelope)
  expect([queue.takeSuspect(), queue.takeSuspect()]).toEqual([other, undefined])
  const fresh = add(queue, { messageId: 'm3', orderingKey: 'a' })
  expect(queue.take(1)).toEqual([])
  queue.resume(first)
  expect(queue.takeSuspect()).toBe(first)
  queue.settle([first])
  expect(queue.takeSuspect()).toBe(second)
  queue.settle([second])
  expect(queue.take(1)).toEqual([fresh])
})

test('I8: a suspect from the store does not free the key of a paused message', () => {
  const queue = new LocalQueue()
  const stored = add(new LocalQueue(), { messageId: 'm0', orderingKey: 'a' }, true)
  const [first, second] = [1, 2].map((no) => add(queue, { messageId: `m${no}`, orderingKey: 'a' }))
  queue.pause(queue.take(1)[0] as Envelope)
  queue.settle([queue.startSuspect(stored)])
  expect(queue.take(1)).toEqual([])
  queue.resume(first as Envelope)
  queue.settle(queue.takeResumed())
  expect(queue.take(1)).toEqual([second])
})
