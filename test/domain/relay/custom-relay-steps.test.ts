import { expect, test } from 'vitest'
import { toRow } from '../../../src/domain/outbox/message.ts'
import { outboxLimits } from '../../../src/domain/outbox/options.ts'
import { createRelaySteps } from '../../../src/domain/relay/create-custom-steps.ts'
import { memory } from '../../../tools/memory/store/index.ts'

const BATCH = { limit: 10, leaseMs: 30_000 }
const message = (topic: string, orderingKey?: string) => toRow({ topic, orderingKey, payload: 1 }, outboxLimits())

test('R25: a batch is claimed once, in order, and is gone when it is marked', async () => {
  const store = memory()
  const steps = createRelaySteps(store.outbox)
  store.outbox.insert([message('a'), message('b')])
  const batch = await steps.claimBatch(BATCH)
  expect(batch?.messages.map((one) => one.topic)).toEqual(['a', 'b'])
  expect((await steps.claimBatch(BATCH))?.messages).toEqual([])
  expect(await createRelaySteps(store.outbox).claimBatch(BATCH)).toBeUndefined()
  const ids = batch?.messages.map((one) => one.id) ?? []
  expect(await steps.markPublished(ids, batch?.leaseToken ?? '')).toBe('settled')
  expect((await store.outbox.pending()).oldestMs).toBeNull()
})

test('R25, I5: a stale relay that comes back changes nothing', async () => {
  const store = memory()
  const stale = createRelaySteps(store.outbox)
  store.outbox.insert([message('a')])
  const old = await stale.claimBatch(BATCH)
  const [id = ''] = old?.messages.map((one) => one.id) ?? []
  store.database.advance(30_001)
  const other = createRelaySteps(store.outbox)
  expect((await other.claimBatch(BATCH))?.messages.map((one) => one.id)).toEqual([id])
  expect(await stale.markPublished(id, old?.leaseToken ?? '')).toBe('fenced')
  expect(await stale.releaseForRetry(id, old?.leaseToken ?? '', 'late')).toBe('fenced')
  expect((await store.outbox.pending()).oldestMs).not.toBeNull()
})

test('R25, SC28: a released message is given again after its backoff, before later ones of its key', async () => {
  const store = memory()
  const steps = createRelaySteps(store.outbox)
  store.outbox.insert([message('k1', 'k')])
  const first = await steps.claimBatch(BATCH)
  const token = first?.leaseToken ?? ''
  expect(await steps.releaseForRetry(first?.messages[0]?.id ?? '', token, 'queue is full')).toBe('released')
  store.outbox.insert([message('k2', 'k'), message('other')])
  const second = await steps.claimBatch(BATCH)
  expect(second?.messages.map((one) => one.topic)).toEqual(['other'])
  store.database.advance(5_000)
  const third = await steps.claimBatch(BATCH)
  expect(third?.messages.map((one) => one.topic)).toEqual(['k1'])
  await steps.markPublished(third?.messages.map((one) => one.id) ?? [], token)
  expect((await steps.claimBatch(BATCH))?.messages.map((one) => one.topic)).toEqual(['k2'])
})

test('I8: a message is given only after the previous one of its key is published', async () => {
  const store = memory()
  const steps = createRelaySteps(store.outbox)
  const claim = () => steps.claimBatch(BATCH)
  store.outbox.insert([message('k1', 'k'), message('k2', 'k'), message('a'), message('b')])
  const first = await claim()
  expect(first?.messages.map((one) => one.topic)).toEqual(['k1', 'a', 'b'])
  expect((await claim())?.messages).toEqual([])
  await steps.markPublished(first?.messages[0]?.id ?? '', first?.leaseToken ?? '')
  expect((await claim())?.messages.map((one) => one.topic)).toEqual(['k2'])
})

test('I8: followers that return in portions are given in their order, also to a claim that overlaps the move', async () => {
  const store = memory()
  const settleParked = store.outbox.settleParked.bind(store.outbox)
  store.outbox.settleParked = (lease, leaseMs, seqs, options) =>
    settleParked(lease, leaseMs, seqs, { ...options, limit: 3 })
  const steps = createRelaySteps(store.outbox)
  store.outbox.insert([message('0', 'k')])
  const first = await steps.claimBatch(BATCH)
  const token = first?.leaseToken ?? ''
  await steps.releaseForRetry(first?.messages[0]?.id ?? '', token, 'queue is full')
  store.outbox.insert(['1', '2', '3', '4', '5', '6'].map((topic) => message(topic, 'k')))
  await steps.claimBatch(BATCH)
  store.database.advance(5_000)
  const given: string[] = []
  let ids: string[] = []
  for (let round = 0; round < 10; round += 1) {
    const [, batch] = await Promise.all([steps.markPublished(ids, token), steps.claimBatch({ ...BATCH, limit: 2 })])
    ids = batch?.messages.map((one) => one.id) ?? []
    given.push(...(batch?.messages.map((one) => one.topic) ?? []))
  }
  expect(given.join('')).toBe('0123456')
})

test('R25: a wrong id or reason is a TypeError that names the step, and the messages stay claimed', async () => {
  const store = memory()
  const steps = createRelaySteps(store.outbox)
  store.outbox.insert([message('a')])
  const batch = await steps.claimBatch(BATCH)
  const [id = ''] = batch?.messages.map((one) => one.id) ?? []
  const token = batch?.leaseToken ?? ''
  await expect(steps.releaseForRetry(id, token, new Error('no') as never)).rejects.toThrow(/releaseForRetry takes/)
  await expect(steps.markPublished(new Set([id]) as never, token)).rejects.toThrow(/markPublished takes/)
  expect(await steps.markPublished(id, token)).toBe('settled')
})

test.each([
  ['limit', { limit: -1, leaseMs: 30_000 }],
  ['limit', { leaseMs: 30_000 }],
  ['leaseMs', { limit: 1 }],
  ['leaseMs', { limit: 1, leaseMs: 0 }],
  ['lane', { limit: 1, leaseMs: 30_000, lane: -1 }],
  ['max', { limit: 1, leaseMs: 30_000, max: 5 }],
  ['claimBatch', undefined],
])('R25: a wrong %s of claimBatch is a TypeError that names it, and no lane is taken', async (named, options) => {
  const store = memory()
  const steps = createRelaySteps(store.outbox)
  await expect(steps.claimBatch(options as never)).rejects.toThrow(
    expect.objectContaining({ name: 'TypeError', message: expect.stringContaining(named) }),
  )
  expect(await createRelaySteps(store.outbox).claimBatch(BATCH)).toBeDefined()
  expect(() => createRelaySteps(store as never)).toThrow(TypeError)
})

test.each([
  [undefined, ['other']],
  [false, ['k2', 'other']],
])('I8: with stopKeyOnQuarantine: %s, an unreadable message is followed by %j', async (stopKeyOnQuarantine, topics) => {
  const store = memory()
  const steps = createRelaySteps(store.outbox, { stopKeyOnQuarantine })
  store.outbox.insert([{ ...message('k1', 'k'), headers: '?' }, message('k2', 'k'), message('other')])
  const claim = async () => (await steps.claimBatch({ ...BATCH, strictOrder: false }))?.messages.map((one) => one.topic)
  expect([await claim(), await claim()]).toEqual([topics, []])
})
