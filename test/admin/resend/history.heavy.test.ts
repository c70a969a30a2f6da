/** Events of the history are listed and sent again. Names `sharedMongo` through ./scene.ts. */
import { spawn } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import pg from 'pg'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import type { Eraser } from '../../../src/contracts/store/admin/eraser.ts'
import { withOverrides } from '../../../src/shared/with-overrides.ts'
import { memory } from '../../../tools/memory/store/index.ts'
import { command } from '../../support/built.ts'
import { eventually } from '../../support/eventually.ts'
import { ACT, appOn, audited, cli, DRIVERS, FAST, KEYS, onPostgres, PLACES } from './scene.ts'

const paid = (count: number) =>
  Array.from({ length: count }, (_, n) => ({
    topic: 'paid',
    orderingKey: 'o1',
    payload: { n },
    headers: { n: `${n}` },
  }))

test.each(Object.entries(DRIVERS))('%s: the broker gets the first messages again, in their order', async (_, open) => {
  const place = await open()
  const { admin, add, relayed } = appOn(place)
  await add(...paid(12), { topic: 'seen', contentType: 'application/octet-stream', payload: new Uint8Array([0, 255]) })
  const first = (await relayed()).filter(({ topic }) => topic === 'paid')
  const listed = await admin.published({ topic: 'paid', limit: 3 })
  expect(listed.map(({ id }) => id)).toEqual(first.slice(0, 3).map(({ id }) => id))
  expect(await admin.published({ toMs: listed[0]?.createdAtMs })).toEqual([])
  expect(await admin.published({ fromMs: listed[0]?.createdAtMs })).toHaveLength(13)

  expect(await admin.resend({ topic: 'paid' }, { ...FAST, dryRun: true })).toMatchObject({ total: 12, done: 0 })
  expect(await admin.resend({ topic: 'paid' }, FAST)).toMatchObject({ total: 12, done: 12, refused: {} })
  expect(await relayed()).toEqual(first)
  const id = first[0]?.id ?? ''
  expect(await audited(place, id)).toEqual(['history.resend ann ticket 7'])
  expect((await admin.resend({ ids: [id, randomUUID()] }, FAST)).refused).toEqual({ alreadySent: 1, notFound: 1 })
  expect(await admin.resend({ ids: [id] }, { ...FAST, reason: 'once more' })).toMatchObject({ done: 1 })
  expect(await admin.message({ id })).toMatchObject([{ state: 'waiting', body: '{"n":0}', headers: { n: '0' } }])
})

describe.each(Object.entries(PLACES))('%s', (_, open) => {
  test('a run that is stopped and then started twice sends each event once', async () => {
    const { admin, add, relayed } = appOn(await open(), { outbox: { lanes: 3 } })
    await add(...paid(60).map((message, n) => ({ ...message, orderingKey: `o${n % 7}` })))
    const first = await relayed()
    const stop = new AbortController()
    const onProgress = ({ done }: { done: number }) => done > 0 && stop.abort()
    const stopped = await admin.resend({ topic: 'paid' }, { ...FAST, perSecond: 100, onProgress, signal: stop.signal })
    expect(stopped).toMatchObject({ done: 10, stopped: true })
    const again = await relayed()
    const runs = await Promise.all([1, 2].map(() => admin.resend({ topic: 'paid' }, { ...FAST, perSecond: 300 })))
    expect(runs.reduce((sum, { done }) => sum + done, 0)).toBe(50)
    again.push(...(await relayed()))
    expect(again.map(({ id }) => id).sort()).toEqual(first.map(({ id }) => id).sort())
  })

  test('a run that has listed an event before another has sent it does not send it', async () => {
    const place = await open()
    const { admin, add, relayed } = appOn(place)
    await add(...paid(1))
    await relayed()
    await admin.resend({ topic: 'paid' }, FAST)
    await relayed()
    const history = await place.store.history?.()
    const all = {
      ids: undefined,
      topic: undefined,
      reason: undefined,
      after: undefined,
      fromMs: 0,
      toMs: 4e12,
      limit: 9,
    }
    const rows = (await history?.page(all)) ?? []
    expect([rows.length, await history?.resend(rows, ACT)]).toEqual([1, []])
  })

  test.each([undefined, KEYS])('at-most-once and erased events are never sent again (%#)', async (encryption) => {
    const place = await open()
    const { admin, add, relayed } = appOn(place, { encryption })
    await add(
      { topic: 'paid', payload: 1, delivery: 'at-most-once' },
      { topic: 'paid', payload: 2, headers: { tenant: 'acme' } },
      { topic: 'paid', payload: 3 },
    )
    await relayed()
    await admin.erase({ scope: 'acme', messages: { header: 'tenant', value: 'acme' } }, ACT)
    if (encryption !== undefined) {
      const withoutKey = await appOn(place).admin.resend({ topic: 'paid' }, FAST)
      expect(withoutKey).toMatchObject({ done: 0, refused: { unreadable: 2, erased: 1 } })
    }
    expect(await admin.resend({ topic: 'paid' }, FAST)).toMatchObject({
      done: 1,
      refused: { atMostOnce: 1, erased: 1 },
    })
    expect((await relayed()).map(({ payload }) => payload)).toEqual(['3'])
  })

  test('an erasure that a resend has passed is not complete', async () => {
    const place = await open()
    const { admin, add, relayed } = appOn(place)
    await add({ topic: 'paid', payload: 1, headers: { tenant: 'acme' } })
    await relayed()
    const eraser = (await place.store.eraser?.()) as Eraser
    const messages: Eraser['messages'] = async (where, page) => {
      if (where === 'history') await admin.resend({ topic: 'paid' }, FAST)
      return await eraser.messages(where, page)
    }
    vi.spyOn(place.store, 'eraser').mockResolvedValueOnce(withOverrides(eraser, { messages }))
    const erasing = () => admin.erase({ messages: { header: 'tenant', value: 'acme' } }, ACT)
    expect(await erasing()).toMatchObject({ complete: false, left: [{ reason: 'busy' }] })
    await relayed()
    expect(await erasing()).toMatchObject({ complete: true, messages: 1 })
  })

  test('a new listener gets the events that were published before it', async () => {
    const { once, admin, add, relayed } = appOn(await open())
    await add(...paid(3))
    await relayed()
    const bodies: unknown[] = []
    const late = await once.listen({
      late: { topics: ['paid'], handle: ({ message }) => void bodies.push(message.body) },
    })
    onTestFinished(() => late.stop())
    await add({ topic: 'paid', payload: 'new' })
    await eventually('the new event', () => bodies.length === 1)
    await admin.resend({ topic: 'paid' }, ACT)
    await eventually('the old events', () => bodies.length === 4)
    expect(bodies).toEqual(['new', { n: 0 }, { n: 1 }, { n: 2 }])
  })

  test('the commands list events, ask for the confirmation, and send them', async () => {
    const place = await open()
    const { add, relayed } = appOn(place)
    await add({ topic: 'paid', orderingKey: 'o\u202E1', payload: 'private' })
    const id = (await relayed())[0]?.id ?? ''
    const listed = await cli(place, 'published', '--from', '1h')
    expect(listed.out).toContain(`${id}  paid   o 1`)
    expect(listed.out).not.toContain('private')
    const words = ['resend', id, '--actor', 'ann', '--reason', 'lost']
    expect(await cli(place, ...words)).toEqual({
      code: 1,
      out: expect.stringMatching(/not known how long.*--override/),
    })
    expect(await cli(place, ...words, '--override')).toEqual({ code: 0, out: expect.stringContaining('1 of 1 sent') })
    expect(await relayed()).toHaveLength(1)
    expect(await cli(place, ...words, '--override')).toEqual({
      code: 0,
      out: expect.stringContaining('another reason'),
    })
    expect((await cli(place, 'resend', ...words.slice(2))).code).toBe(2)
  })
})

test('a listener drops young events as duplicates, and one old event holds back all until it is confirmed', async () => {
  const place = await onPostgres()
  const pool = new pg.Pool({ connectionString: place.url })
  onTestFinished(() => pool.end())
  const { once, admin, add } = appOn(place)
  const events: string[] = []
  const billing = { topics: ['paid'], handle: () => {}, onEvent: ({ event }: { event: string }) => events.push(event) }
  const listening = await once.listen({ billing }, { relay: { history: true } })
  onTestFinished(() => listening.stop())
  const settled = (count: number) => eventually('the history', async () => (await admin.published()).length === count)
  await add(...paid(2))
  await eventually('both events', () => events.filter((event) => event === 'applied').length === 2)
  await settled(2)
  expect(await admin.resend({ topic: 'paid' }, ACT)).toMatchObject({ done: 2 })
  await settled(2)
  await eventually('no waiting event', async () => (await place.store.inbox.listWaiting({ limit: 1 })).length === 0)
  expect(events.filter((event) => event === 'applied')).toHaveLength(2)

  await pool.query(
    `update effectively_once.outbox_history set created_at = now() - interval '15 days' where payload ~ '0'`,
  )
  const later = { ...ACT, reason: 'later' }
  const refused = await admin.resend({ topic: 'paid' }, later)
  expect(refused).toMatchObject({ total: 1, done: 0, refused: { needsOverride: 1 } })
  expect(refused.notices[0]).toContain('14 days')
  expect(await admin.resend({ topic: 'paid' }, { ...later, override: true })).toMatchObject({ done: 2 })
})

test('a command that is killed half way and then started twice sends each event once', async () => {
  const place = await onPostgres()
  const { admin, add, relayed } = appOn(place)
  await add(...paid(200))
  const first = await relayed()
  const words = ['resend', '--topic', 'paid', '--override', '--actor', 'ann', '--reason', 'lost']
  const child = spawn(process.execPath, [command(), ...words, '--rate', '5', '--database', place.url], {
    stdio: 'ignore',
  })
  onTestFinished(() => void child.kill('SIGKILL'))
  const ended = new Promise((end) => child.once('exit', end))
  await eventually('the first events', async () => (await admin.published({ limit: 200 })).length < 200)
  child.kill('SIGKILL')
  await ended
  const again = await relayed()
  expect(again.length).toBeLessThan(200)
  await Promise.all([1, 2].map(() => cli(place, ...words, '--rate', '500')))
  expect([...again, ...(await relayed())]).toEqual(first)
})

test('events of one instant are all sent, in their order, also across pages', async () => {
  const place = await onPostgres()
  const pool = new pg.Pool({ connectionString: place.url })
  onTestFinished(() => pool.end())
  await pool.query(`insert into effectively_once.outbox_history
    select 0, n, gen_random_uuid(), 'paid', 'o1', n, 'text', 'application/json', '{}', now(), now()
    from generate_series(10050, 1, -1) n`)
  expect(await appOn(place).admin.resend({ topic: 'paid' }, FAST)).toMatchObject({ total: 10_050, done: 10_050 })
  const { rows } = await pool.query('select count(*)::int from effectively_once.outbox where payload = seq::text')
  expect(rows).toEqual([{ count: 10_050 }])
})

test('a store without these statements is named, and so are wrong arguments', async () => {
  const { admin } = appOn({ store: memory() })
  await expect(admin.published()).rejects.toThrow('"memory" cannot')
  await expect(admin.resend({}, ACT)).rejects.toThrow('needs ids, a topic or a period')
  await expect(admin.resend({ ids: ['17'] }, ACT)).rejects.toThrow('UUID')
})
