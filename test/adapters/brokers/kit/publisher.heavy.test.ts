/** The kit's link and publisher, with a scripted client. */
import { describe, expect, test, vi } from 'vitest'
import { batchPublisher, Link, type Sender } from '../../../../src/adapters/brokers/index.ts'
import type { OutgoingMessage, PublishResult } from '../../../../src/contracts/broker/contract.ts'
import { pause } from '../../../../src/shared/waiting.ts'
import { message } from '../../../../tools/conformance/broker/scene.ts'
import { SEED, seededRandom } from '../../../support/seeded-random.ts'
import { type Call, called, connector, pass, useSimulatedClock } from './scripted.ts'

useSimulatedClock()

const CONFIRMED: PublishResult = { kind: 'confirmed' }
const TIMEOUT_MS = 1_000

async function opened(members: Partial<Sender<number, string>> = {}) {
  const client = connector()
  const requests: Call<readonly string[], readonly PublishResult[]>[] = []
  const sender: Sender<number, string> = {
    ...client,
    encode: ({ id, topic, payload }) => ({ wire: id, destination: topic, bytes: payload.length }),
    send: (_, batch) => called(requests, batch),
    sendsOnce: true,
    batchMax: 3,
    batchBytesMax: 100,
    ...members,
  }
  const publisher = batchPublisher(sender, { publishTimeoutMs: TIMEOUT_MS })
  const results: string[] = []
  await pass()
  return {
    ...client,
    publisher,
    requests,
    results,
    sent: () => requests.map(({ given }) => given.join('')),
    /** One message for each letter. */
    publish: (ids: string, more: Partial<OutgoingMessage> = {}) => {
      for (const id of ids) {
        publisher.publish(message('t', { id, payload: '', ...more }), ({ kind }) => results.push(`${id} ${kind}`))
      }
    },
    confirm: (index: number) => {
      requests[index]?.answer(requests[index].given.map(() => CONFIRMED))
      return pass()
    },
  }
}

describe('link', () => {
  test('R28: failed attempts never overlap, wait longer each time, and name their reason without credentials', async () => {
    const attempts: number[] = []
    const connect = () => {
      attempts.push(performance.now())
      throw new Error('cannot reach nats://ann:secret@127.0.0.1:1')
    }
    const link = new Link({ connect, close: async () => {} }, {})
    await pass(60_000)
    expect(attempts.length).toBeGreaterThan(6)
    expect(attempts.length).toBeLessThan(30)
    expect(link.state).toEqual({ kind: 'closed', reason: 'cannot reach nats://127.0.0.1:1' })
    await link.stop()
    expect(vi.getTimerCount()).toBe(0)
  })

  test('B55: a connection that arrives after its time limit or after the stop is closed and never used', async () => {
    const calls: Call<null, number>[] = []
    const client = connector()
    const link = new Link({ ...client, connect: () => called(calls, null), openTimeoutMs: 100 }, {})
    await pass(150)
    expect(link.state).toEqual({ kind: 'closed', reason: 'no connection within 100 ms' })
    await link.stop()
    for (const [index, call] of calls.entries()) call.answer(index)
    await pass()
    expect([client.closed, link.open, vi.getTimerCount()]).toEqual([[0, 1], undefined, 0])
  })

  test('an ended session cannot end the next one, and its warning stays until it is withdrawn', async () => {
    const client = connector()
    const link = new Link(client, {})
    await pass()
    client.sessions[0]?.warn('limit', 'Raise it.')
    client.sessions[0]?.lose('first')
    await pass()
    client.sessions[0]?.lose('again')
    client.sessions[0]?.block('full')
    expect([link.state, client.closed]).toEqual([{ kind: 'open', warning: 'Raise it.' }, [1]])
    client.sessions[1]?.warn('limit', undefined)
    expect(link.state).toEqual({ kind: 'open' })
    await link.stop()
  })

  test('a listener that throws gets its error outside, and the link connects again', async () => {
    const client = connector()
    const fail = () => {
      throw new Error('a bug of the caller')
    }
    const link = new Link(client, {
      onState: ({ kind }) => kind === 'closed' && client.sessions.length === 1 && fail(),
    })
    await pass()
    const later = vi.spyOn(process, 'nextTick').mockImplementationOnce(() => {})
    client.sessions[0]?.lose('cut')
    expect(later.mock.calls[0]?.[0]).toThrow('a bug of the caller')
    await pass()
    expect(link.state.kind).toBe('open')
    await link.stop()
  })
})

describe('batch publisher', () => {
  test('a request holds the messages of one turn and destination, within both limits', async () => {
    const { publish, sent, confirm } = await opened({ requestsMax: 9 })
    publish('abcd')
    publish('e', { payload: 'x'.repeat(101) })
    publish('fg', { payload: 'x'.repeat(60) })
    publish('h', { topic: 'other' })
    await confirm(0)
    expect(sent()).toEqual(['abc', 'd', 'e', 'f', 'g', 'h'])
  })

  test('I8: a message waits for the request that has its key, and other keys pass it', async () => {
    const { publish, sent, confirm } = await opened({ requestsMax: 9 })
    publish('abcd', { orderingKey: 'k' })
    publish('e', { orderingKey: 'other' })
    await pass()
    expect(sent()).toEqual(['abc', 'e'])
    await confirm(0)
    expect(sent()).toEqual(['abc', 'e', 'd'])
  })

  test('I8: after an unknown result the waiting messages fail too, and the known results stay', async () => {
    const { publish, requests, results, sent, closed } = await opened()
    publish('abcd')
    await pass()
    requests[0]?.answer([CONFIRMED, { kind: 'refused', reason: 'full' }])
    await pass()
    expect(results).toEqual(['a confirmed', 'b refused', 'c disconnected', 'd disconnected'])
    expect([sent(), closed]).toEqual([['abc'], [1]])
  })

  test.for(['answers', 'stays silent'])(
    'after a throttled request nothing is sent, and one beside it that %s ends first',
    async (other) => {
      const { publish, requests, confirm, results, sent, closed } = await opened({ batchMax: 1, requestsMax: 2 })
      publish('abc')
      await pass()
      requests[1]?.answer([{ kind: 'disconnected', reason: 'throttled' }])
      await pass()
      expect([results, closed]).toEqual([[], []])
      await (other === 'answers' ? confirm(0) : pass(TIMEOUT_MS + 1))
      expect(results).toEqual([
        other === 'answers' ? 'a confirmed' : 'a disconnected',
        'b disconnected',
        'c disconnected',
      ])
      expect([sent(), closed]).toEqual([['a', 'b'], [1]])
    },
  )

  test('B45: a silent destination fails alone if later messages were confirmed, otherwise the connection ends', async () => {
    const { publish, confirm, results, closed } = await opened()
    publish('a', { topic: 'silent' })
    publish('b')
    await pass()
    await confirm(1)
    await pass(TIMEOUT_MS)
    expect([results, closed]).toEqual([['b confirmed', 'a refused'], []])
    publish('c')
    await pass(TIMEOUT_MS + 1)
    await confirm(0)
    await confirm(2)
    expect([results.slice(2), closed]).toEqual([['c disconnected'], [1]])
  })

  test('I8: a message that waits for an overdue one of its key fails with it, and is not sent', async () => {
    const { publish, confirm, results, sent } = await opened({ requestsMax: 2 })
    publish('a', { orderingKey: 'k' })
    await pass(TIMEOUT_MS / 2)
    publish('b', { orderingKey: 'k' })
    publish('c')
    await pass()
    await confirm(1)
    await pass(TIMEOUT_MS / 2 + 1)
    expect([results, sent()]).toEqual([
      ['c confirmed', 'a refused', 'b refused'],
      ['a', 'c'],
    ])
  })

  test('B53: a blocked connection gets no request and outlives a time-out, and messages go on after the block', async () => {
    const { publisher, publish, confirm, sessions, sent, results, closed } = await opened({ batchMax: 1 })
    publish('ab')
    await pass()
    sessions[0]?.block('disk full')
    await confirm(0)
    expect(sent()).toEqual(['a'])
    sessions[0]?.block(undefined)
    await pass()
    expect(sent()).toEqual(['a', 'b'])
    sessions[0]?.block('disk full')
    await pass(TIMEOUT_MS)
    expect([results, closed, publisher.state.kind]).toEqual([['a confirmed', 'b disconnected'], [], 'blocked'])
  })

  test('R52: a client that repeats requests gets no at-most-once message, and none gets one that cannot be encoded', async () => {
    const encode = (): never => {
      throw new Error('too large')
    }
    const { publish, sent, results } = await opened({ sendsOnce: false, encode })
    publish('a', { atMostOnce: true })
    publish('b')
    expect(results).toEqual([])
    await pass()
    expect([results, sent()]).toEqual([['a refused', 'b invalid'], []])
  })

  test.for([0, 1, 2, 3, 4, 5])(
    'B49 I8: under random faults each message settles once, in time and truthfully, and keys keep their order (%i)',
    async (round) => {
      const random = seededRandom(SEED * 100 + round)
      const below = (count: number) => Math.floor(random() * count)
      const messages: OutgoingMessage[] = []
      const results = new Map<string, { kind: string; afterMs: number }[]>()
      const stored = new Set<string>()
      const flying = new Set<{ lanes: Set<string>; signal: AbortSignal }>()
      const lastSent = new Map<string, number>()
      const broken: string[] = []
      const laneOf = (id: string) => `${messages[Number(id)]?.topic} ${messages[Number(id)]?.orderingKey ?? id}`
      const { publisher, sessions, closed } = await opened({
        requestsMax: 1 + (round % 3),
        reconnect: { minMs: 5, maxMs: 50 },
        async send(_, batch, { signal }) {
          for (const id of batch) {
            const lane = laneOf(id)
            if ([...flying].some((one) => !one.signal.aborted && one.lanes.has(lane))) broken.push(`${id} may overtake`)
            if (Number(id) <= (lastSent.get(lane) ?? -1)) broken.push(`${id} is out of order`)
            if (results.get(id)?.length !== 0) broken.push(`${id} is sent after its result`)
            lastSent.set(lane, Number(id))
          }
          const request = { lanes: new Set(batch.map(laneOf)), signal }
          flying.add(request)
          const fate = below(40)
          await (fate === 0 ? new Promise(() => {}) : pause(below(fate === 1 ? 2 * TIMEOUT_MS : 60), signal))
          flying.delete(request)
          if (fate === 2) throw new Error('reset')
          return batch.map((id): PublishResult => {
            if (below(20) === 0) return { kind: below(3) === 0 ? 'disconnected' : 'refused', reason: 'by chance' }
            stored.add(id)
            return CONFIRMED
          })
        },
      })
      for (let step = 0; step < 120; step += 1) {
        for (let count = below(6); count > 0; count -= 1) {
          const [id, at] = [String(messages.length), performance.now()]
          const one = message(`t${below(2)}`, { id, orderingKey: below(4) === 0 ? null : `k${below(3)}` })
          messages.push(one)
          results.set(id, [])
          publisher.publish(one, ({ kind }) => results.get(id)?.push({ kind, afterMs: performance.now() - at }))
        }
        if (below(40) === 0) sessions.at(-1)?.lose('cut')
        await pass(below(120))
      }
      const closing = publisher.close()
      await pass(TIMEOUT_MS + 1)
      await closing
      for (const [id, [result, ...more]] of results) {
        if (result === undefined || more.length > 0 || result.afterMs > TIMEOUT_MS + 1)
          broken.push(`${id} settles badly`)
        if (result?.kind === 'confirmed' && !stored.has(id)) broken.push(`${id} is confirmed and not stored`)
      }
      expect(broken).toEqual([])
      expect(new Set([...results.values()].map(([result]) => result?.kind)).size).toBe(3)
      expect([closed.length, vi.getTimerCount()]).toEqual([sessions.length, 0])
    },
  )
})

describe('a fault stays where it is', () => {
  test('a silent address gets one attempt at a time, and no message waits for it', async () => {
    let attempts = 0
    const connect = () => (++attempts === 1 ? new Promise<number>(() => {}) : Promise.resolve(attempts))
    const { publish, confirm, results } = await opened({ connect, openTimeoutMs: 100 })
    publish('a')
    await pass()
    expect([results, attempts]).toEqual([['a disconnected'], 1])
    await pass(200)
    publish('b')
    await pass()
    await confirm(0)
    expect([results.at(-1), attempts]).toEqual(['b confirmed', 2])
  })

  test('a topic without rights fails alone, beside a request in flight', async () => {
    const { publish, requests, confirm, results, closed } = await opened()
    publish('a')
    publish('b', { topic: 'forbidden' })
    await pass()
    requests[1]?.answer([{ kind: 'refused', reason: 'access denied' }])
    await pass()
    await confirm(0)
    expect([results, closed]).toEqual([['b refused', 'a confirmed'], []])
  })

  test("one partition's refusal fails only its part of a request", async () => {
    const { publish, requests, confirm, results, closed } = await opened()
    for (const id of 'abcd') publish(id, { orderingKey: id })
    await pass()
    requests[0]?.answer([CONFIRMED, { kind: 'refused', reason: 'no leader' }, CONFIRMED])
    await pass()
    await confirm(1)
    expect([results, closed]).toEqual([['a confirmed', 'b refused', 'c confirmed', 'd confirmed'], []])
  })

  test('a busy key takes one request at a time, and leaves the others to later keys', async () => {
    const { publish, confirm, results, sent } = await opened({ requestsMax: 2 })
    publish('abcdefghi', { orderingKey: 'busy' })
    for (const [index, id] of ['x', 'y'].entries()) {
      publish(id, { orderingKey: id })
      await pass()
      await confirm(index + 1)
    }
    expect([sent(), results]).toEqual([
      ['abc', 'x', 'y'],
      ['x confirmed', 'y confirmed'],
    ])
  })

  test('I8: messages that have waited too long in our own queue go back unsent, and the connection stays', async () => {
    const { publish, confirm, results, sent, closed } = await opened({ batchMax: 1 })
    publish('abc', { orderingKey: 'k' })
    await pass(0.4 * TIMEOUT_MS)
    await confirm(0)
    publish('d', { orderingKey: 'k' })
    await pass(0.4 * TIMEOUT_MS)
    await confirm(1)
    expect(results).toEqual(['a confirmed', 'b confirmed', 'c disconnected', 'd disconnected'])
    publish('cd', { orderingKey: 'k' })
    await pass(0.4 * TIMEOUT_MS)
    expect([sent(), closed]).toEqual([['a', 'b', 'c'], []])
  })
})
