/** Messages that may be lost and are never published twice. */
import { spawn } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest'
import type { Broker } from '../../../src/contracts/broker/contract.ts'
import { toOutgoing } from '../../../src/domain/relay/sender.ts'
import { createOnce, createRelaySteps, type Message } from '../../../src/index.ts'
import { programOf } from '../../support/processes/program.ts'
import { KEYS } from '../../support/scenes/encrypted-shop.ts'
import { ACT, type Bench, meeting, openBench, SCHEMA, series, sink, until } from '../../support/scenes/relay.ts'

let bench: Bench
beforeAll(async () => {
  bench = await openBench()
})
afterEach(() => bench.reset())
afterAll(() => bench.close())

const reading = (payload: unknown): Message => ({ topic: 'reading', payload, delivery: 'at-most-once' })
const readings = (count: number): Message[] => Array.from({ length: count }, (_, n) => reading(n))
const dropped = () => bench.events.flatMap((event) => (event.event === 'dropped' ? event.messageId : []))
const published = () => bench.events.reduce((sum, event) => sum + (event.event === 'published' ? event.count : 0), 0)
const endLease = () =>
  bench.pool.query(`update ${SCHEMA}.outbox_lane set lease_until = clock_timestamp() where owner is not null`)

test('R52: a backlog of text and bytes, larger than the window, arrives once and whole', async () => {
  const { broker, ids, bodies } = await sink()
  const bytes = { ...reading(Buffer.from('raw')), contentType: 'application/octet-stream' }
  const added = await bench.commit([bytes, ...readings(200), ...series('a', 20)])
  const relay = await bench.relay({ broker, batchMax: 10, windowMax: 20 })
  await relay.drain()
  await until('all have arrived', () => ids().length >= added.length)
  expect(ids().toSorted()).toEqual(added.toSorted())
  expect(bodies()).toContain('raw')
  expect([published(), dropped(), await bench.pending()]).toEqual([added.length, [], 0])
})

test('R52: after a lost confirm only the other messages are sent again', async () => {
  const { broker, ids } = await sink()
  const [first, other] = await bench.commit([reading(1), { topic: 'order', payload: 1 }])
  broker.holdConfirms()
  const relay = await bench.relay({ broker, leaseMs: 60_000, publishTimeoutMs: 20_000 })
  await until('both have arrived', () => ids().length === 2)
  broker.disconnect()
  broker.holdConfirms(false)
  await relay.drain()
  await until('the other one has arrived again', () => ids().filter((id) => id === other).length === 2)
  expect(ids().filter((id) => id === first)).toHaveLength(1)
  expect(dropped()).toEqual([first])
})

test('R52: a message that no queue takes is dropped, and is neither parked nor quarantined', async () => {
  const { broker } = await sink(['order'])
  const [first] = await bench.commit([reading(1), { topic: 'order', payload: 1 }])
  await (await bench.relay({ broker })).drain()
  expect([dropped(), published(), await bench.pending(), await bench.quarantined()]).toEqual([[first], 1, 0, 0])
})

test('R52: while the broker is down the message waits in the outbox', async () => {
  const { broker, ids } = await sink()
  await bench.relay({ broker })
  await until('the lane is taken', () => bench.events.some(({ event }) => event === 'laneAcquired'))
  broker.outage()
  const added = await bench.commit(reading(1))
  expect(await bench.pending()).toBe(1)
  broker.recover()
  await until('it has arrived', () => ids().length === 1)
  expect([ids(), dropped()]).toEqual([added, []])
})

test('R52: messages that the broker never confirms hold up no other message', async () => {
  const sent: string[] = []
  const broker: Broker = {
    name: 'silent for readings',
    openPublisher: () => ({
      state: { kind: 'open' },
      publish({ topic, id }, settled) {
        sent.push(id)
        if (topic !== 'reading') queueMicrotask(() => settled({ kind: 'confirmed' }))
      },
      ready: async () => {},
      close: async () => {},
    }),
  }
  const added = await bench.commit([...readings(30), { topic: 'order', payload: 1 }])
  await bench.relay({ broker, batchMax: 5, windowMax: 5, stopTimeoutMs: 0 })
  await until('the outbox is empty', async () => (await bench.pending()) === 0 && dropped().length === 25)
  expect(sent).toEqual([...added.slice(0, 5), added.at(-1)])
})

test('R52: a lost answer to the delete neither loses nor repeats the message', async () => {
  const { broker, ids } = await sink()
  const added = await bench.commit(reading(1))
  let calls = 0
  const store = meeting(bench.store.outbox, 'settle', async (call) => {
    const answer = await call()
    if (++calls === 1) throw new Error('the answer was lost')
    return answer
  })
  await (await bench.relay({ broker }, store)).drain()
  await until('it has arrived', () => ids().length > 0)
  expect(ids()).toEqual(added)
})

test('R52, I5: a relay that loses its lane between the read and the delete does not publish', async () => {
  const { broker, ids } = await sink()
  const added = await bench.commit(reading(1))
  const store = meeting(bench.store.outbox, 'settle', async (call) => {
    await endLease()
    await bench.relay({ broker })
    await until('the successor has published it', () => ids().length === 1)
    return await call()
  })
  await bench.relay({ broker }, store)
  await until('the first relay has lost the lane', () => bench.events.some(({ event }) => event === 'laneLost'))
  expect([ids(), published() <= 1]).toEqual([added, true])
})

test('R52: a relay that is killed while it publishes the message leaves no row to send again', async () => {
  await bench.commit(reading('poison'))
  const env = { ...process.env, DATABASE_URL: bench.url }
  const child = spawn(process.execPath, [await programOf('outbox-poisoned.ts')], { env, stdio: 'inherit' })
  expect(await once(child, 'exit')).toEqual([null, 'SIGKILL'])
  expect([await bench.pending(), await bench.quarantined()]).toEqual([0, 0])
})

test('R52: rows that an earlier release has quarantined or parked, unable to read them, are sent once', async () => {
  const { outbox } = bench.store
  const added = await bench.commit(readings(2))
  const acquired = await outbox.acquire(0, randomUUID(), 60_000)
  const [first, second] = (await outbox.read(0, [], 2, 1_000)).rows
  if (acquired.kind !== 'acquired' || first === undefined || second === undefined) throw new Error('no rows')
  // Earlier releases publish these two encodings only.
  expect(['text', 'base64']).not.toContain(first.encoding)
  expect(toOutgoing(first)).toContain('not known')
  const { lease } = acquired
  await outbox.quarantine(lease, 60_000, [{ seq: first.seq, reason: 'undecodable', error: '', stopsKey: false }])
  await outbox.park(lease, 60_000, [{ seq: second.seq, reason: 'unconfirmed', error: '', delayMs: 0, counts: false }])
  await outbox.release(lease)
  await outbox.redrive([first.id], ACT)
  const { broker, ids } = await sink()
  await bench.relay({ broker })
  await until('both are published', () => published() === 2 && ids().length === 2)
  expect([ids().toSorted(), await bench.pending()]).toEqual([added.toSorted(), 0])
})

test('R52: the steps of a relay of your own return the message one time', async () => {
  const [first = '', other] = await bench.commit([reading(1), { topic: 'order', payload: 1 }])
  const options = { limit: 10, leaseMs: 60_000 }
  const steps = createRelaySteps(bench.store.outbox)
  const batch = await steps.claimBatch(options)
  expect(batch?.messages.map(({ id }) => id)).toEqual([first, other])
  expect(await steps.releaseForRetry(first, batch?.leaseToken ?? '', 'refused')).toBe('released')
  await bench.commit(reading(2))
  const both = await Promise.all([steps.claimBatch(options), steps.claimBatch(options)])
  expect(both.flatMap((one) => one?.messages)).toHaveLength(1)
  await endLease()
  const again = await createRelaySteps(bench.store.outbox).claimBatch(options)
  expect(again?.messages.map(({ id }) => id)).toEqual([other])
})

test('R52: an encrypted message is still sent at most once, by a relay and by the steps', async () => {
  const app = createOnce({ store: bench.store, encryption: KEYS, quiet: true })
  const add = (key: string) =>
    app.transaction({ scope: 'meter', key, payload: null }, ({ outbox }) => outbox.add(reading(7)))
  await add('a')
  const relay = app.relay({ broker: (await sink([])).broker, onEvent: (event) => bench.events.push(event) })
  await relay.start()
  await relay.drain()
  await relay.stop()
  await add('b')
  const batch = await createRelaySteps(bench.store.outbox, { encryption: KEYS }).claimBatch({
    limit: 1,
    leaseMs: 60_000,
  })
  expect([dropped().length, batch?.messages[0]?.payload, await bench.pending()]).toEqual([1, '7', 0])
})

test('R52: an ordering key and an unknown delivery fail the work that adds the message', async () => {
  await expect(bench.commit({ ...reading(1), orderingKey: 'a' })).rejects.toThrow('takes no orderingKey')
  await expect(bench.commit({ ...reading(1), delivery: 'once' as never })).rejects.toThrow('message.delivery must be')
})

test('R52: a listener gets the message', async () => {
  const seen: unknown[] = []
  const listeners = await bench.once.listen({
    meter: { topics: ['reading'], handle: ({ message }) => void seen.push(message.body) },
  })
  await bench.commit(reading(7))
  await listeners.drain()
  await listeners.stop()
  await bench.pool.query(`delete from ${SCHEMA}.progress`)
  expect(seen).toEqual([7])
})
