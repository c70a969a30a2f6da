/** The stories and acts of the console, through the functions that its server calls. */

import { execFileSync } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import pg from 'pg'
import { describe, expect, type TestContext, test, vi } from 'vitest'
import { mongodb } from '../../../src/adapters/stores/mongodb/index.ts'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import type { Store } from '../../../src/contracts/store/store.ts'
import { found as foundResult } from '../../../src/domain/effect/options.ts'
import { markId } from '../../../src/domain/inbox/message/identity.ts'
import { createOnce, type LiveOnce, notApplied } from '../../../src/index.ts'
import { markOf, quarantineOf } from '../../../tools/conformance/store/inbox-setup.ts'
import { actReads, performers, runs } from '../../../tools/console/acts/index.ts'
import type { Act, Bulk } from '../../../tools/console/protocol.ts'
import { memoryBroker } from '../../../tools/memory/broker/index.ts'
import { memory } from '../../../tools/memory/store/index.ts'
import { Order, type Place, unknownOrder } from '../../admin/evidence/evidence.cases.ts'
import { Desk } from '../../admin/refused/desk.ts'
import { openDatabase, sharedMongo } from '../../support/mongodb.ts'
import { keyOf } from '../../support/scenes/card.ts'
import { hanging, onPostgres, sceneOn, UNTIL } from '../../support/scenes/list.ts'
import { accountingCases } from './accounting.cases.ts'

const TERMINAL = /npx|`(show|list|undo|cancel|finish|resolve)| --[a-z]/
const placeOf = (store: unknown, options?: Place['options']) => ({ store, options, advance() {} }) as Place
const quarantine = (store: Store<unknown>, messageId: string) =>
  store.inbox.quarantine([
    quarantineOf(markOf('a', { id: markId('mail', '', messageId), consumer: 'mail', source: '', messageId })),
  ])

/** One person at one console. */
function deskOf({ admin }: LiveOnce<unknown>, name = 'ann', acts = performers()) {
  const asking = { admin, person: { name, role: 'operator' }, signal: new AbortController().signal } as const
  const preview = (act: Act) => acts.preview(asking, { act })
  const send = (act: Act, version: string | null, ticket: string = randomUUID()) =>
    acts.act(asking, { act, version, ticket, reason: 'ticket 7' })
  const act = async (one: Act | undefined = expect.unreachable()) => await send(one, (await preview(one)).version)
  const story = (id: string) => actReads.story(admin, { id })
  const message = (messageId: string) => actReads.story(admin, { messageId })
  return {
    asking,
    acts,
    preview,
    send,
    act,
    story,
    message,
    audit: (after?: string) => actReads.audit(admin, { after }),
  }
}

/** The words that a shell makes of a command, after the program's name. */
const wordsOf = (command: string) =>
  execFileSync('sh', ['-c', `printf '%s\\0' ${command}`], { encoding: 'utf8' })
    .split('\0')
    .slice(3, -1)

const SECRET = {
  encryption: { current: 'a', keys: { a: keyOf(1) }, refusePlain: true },
  secrets: { current: 's', keys: { s: keyOf(2) } },
}
const PLACES: Record<string, (context: TestContext) => Promise<Place>> = {
  PostgreSQL: async (context) => placeOf((await onPostgres(context)).store),
  'PostgreSQL, encrypted': async (context) => placeOf((await onPostgres(context)).store, SECRET),
  memory: async () => placeOf(memory()),
  async MongoDB({ skip, onTestFinished }) {
    skip(sharedMongo === undefined)
    const database = await openDatabase(sharedMongo)
    onTestFinished(() => database.close())
    const store = mongodb(database.db, { answerTimeoutMs: 60_000 })
    await store.migrate()
    return placeOf(store)
  },
}

describe.each(Object.entries(PLACES))('on %s', (_, open) => {
  accountingCases(async (context) => {
    const { store, options } = await open(context)
    return new Desk(store, options !== undefined)
  })

  test('a bulk act takes the counted messages only, also after an erasure of one of them', async (context) => {
    const { store, options } = await open(context)
    const once = createOnce({ store, ...options, quiet: true })
    context.onTestFinished(() => once.close())
    const { asking } = deskOf(once)
    for (const messageId of ['m-1', 'm-2']) await quarantine(store, messageId)
    const filter = { of: 'inbox', waiting: false, consumer: 'mail', topic: 'order.created.v1', exact: true } as const
    const { counted } = await runs.bulk(asking, { act: 'discard', filter, reason: 'old', dryRun: true }, () => {})
    await quarantine(store, 'm-late')
    await once.admin.erase({ messages: { messageId: 'm-1' } }, { actor: 'bob', reason: 'asked' })
    expect(await runs.bulk(asking, counted, () => {})).toMatchObject({ done: 2 })
    expect((await once.admin.quarantined()).inbox.map(({ messageId }) => messageId)).toEqual(['m-late'])
  })

  test('a call in doubt is resolved from its story, and an undo names whose act it takes back', async (context) => {
    const order = await unknownOrder(await open(context))
    const [ann, bob] = [deskOf(order.once), deskOf(order.once, 'bob')]
    const offered = { act: 'resolve', ...order.charge } as const
    const story = await ann.story(order.id)
    expect(story.next.flatMap(({ acts }) => acts)).toEqual([offered, { act: 'finish', id: order.id }])
    expect([story.acts, story.next[0]?.commands?.[0]]).toEqual([
      [{ act: 'cancel', id: order.id }],
      expect.stringMatching(/^npx /),
    ])
    expect((await ann.preview(offered)).evidence.join()).toContain(story.operation?.steps[0]?.providerKey)
    const early = { ...offered, proof: 'notApplied' } as const
    expect(await ann.preview(early)).toMatchObject({
      objections: [expect.stringContaining('too early')],
      override: 'againstEvidence',
    })
    expect(await ann.act(early)).toMatchObject({
      answer: 'againstEvidence',
      message: expect.not.stringMatching(TERMINAL),
    })

    const found = { ...offered, proof: 'found', result: '{"id":"private"}' } as const
    const { undo = expect.unreachable(), message } = await ann.act(found)
    expect(message).not.toMatch(TERMINAL)
    expect((await ann.preview(found)).objections).toEqual(['It already has a result.'])
    expect((await ann.story(order.id)).next.at(-1)?.acts).toEqual([undo])
    expect(JSON.stringify(await ann.story(order.id))).not.toContain('private')
    const stale = await ann.preview(undo)
    expect([(await bob.act(undo)).answer, (await bob.act(found)).answer]).toEqual(['undone', 'resolved'])
    expect([stale.effect.join(), (await ann.send(undo, stale.version)).answer]).toEqual([
      expect.stringContaining('ann made'),
      'changed',
    ])
    expect((await ann.preview(undo)).effect.join()).toContain('bob made')
    const { data } = await ann.acts.operationData(ann.asking, { id: order.id, reason: 'a complaint' })
    expect([data?.steps[0]?.result, await order.pay(), order.calls]).toEqual([found.result, { id: 'private' }, 1])
  })

  test('a quarantined message is found by both its ids, discarded, restored and redriven', async (context) => {
    const { store, options } = await open(context)
    const once = createOnce({ store, ...options, quiet: true })
    await quarantine(store, 'evt_1')
    const ann = deskOf(once)
    const { id } = (await once.admin.quarantined()).inbox[0] ?? expect.unreachable()
    const [redrive, discard] = [
      { act: 'redriveMessage', box: 'inbox', id },
      { act: 'discardMessage', box: 'inbox', id },
    ] as const
    for (const name of [id, 'evt_1']) {
      expect(await ann.message(name)).toMatchObject({ message: { id: 'evt_1' }, next: [{ acts: [redrive, discard] }] })
    }
    const { evidence, undoing } = await ann.preview(redrive)
    expect([evidence.join(), undoing]).toEqual([
      expect.stringContaining('Cause: '),
      expect.stringContaining('until its consumer'),
    ])
    const { undo } = await ann.act(discard)
    expect([(await ann.preview(redrive)).objections, (await ann.act(redrive)).isDone]).toEqual([
      ['It is not in quarantine.'],
      false,
    ])
    const discarded = {
      event: 'inbox.discard',
      atMs: expect.any(Number),
      text: expect.stringMatching(/ann .*ticket 7/),
    }
    for (const name of store.bulk ? [id, 'evt_1'] : [])
      expect((await ann.message(name)).entries).toMatchObject([discarded])
    expect([(await ann.act(undo)).answer, (await ann.act(redrive)).answer]).toEqual(['undone', 'redriven'])
    if (store.bulk === undefined) return
    const { entries } = await ann.audit()
    expect(entries.map((entry) => entry.undo)).toEqual([
      { act: 'undo', of: { redrive: { inbox: id } } },
      undefined,
      undefined,
    ])
    expect(entries.map(({ about }) => about)).toEqual(Array(3).fill({ messageId: 'evt_1' }))
  })
})

test('a preview changes nothing, and its command does what the act does', async (context) => {
  const { store, once, cli } = await onPostgres(context)
  const order = await unknownOrder(placeOf(store))
  const desk = deskOf(once, "Ann O'Neil $(x)")
  await quarantine(store, 'evt_1')
  const { id, charge } = order
  const value = { id: "it's\n\u200b$HOME" }
  const acts: Act[] = [
    { act: 'resolve', ...charge, proof: 'notApplied', againstEvidence: true },
    { act: 'undo', of: { resolve: charge } },
    { act: 'resolve', ...charge, proof: 'found', result: JSON.stringify(value, null, 2) },
    { act: 'finish', id, job: 'pay', payload: '{\n"a": -1}', status: 'none' },
    { act: 'undo', of: { finish: { id } } },
    { act: 'accountForRows', ...charge, rows: 2 },
    { act: 'cancel', id, resend: false },
    { act: 'discardMessage', box: 'inbox', id: '1' },
    { act: 'undo', of: { discard: { inbox: '1' } } },
    { act: 'redriveMessage', box: 'inbox', id: '1' },
  ]
  for (const [done, act] of acts.entries()) {
    const { command, effect, evidence, objections, undoing } = await desk.preview(act)
    expect([...effect, ...evidence, ...objections, undoing].join('\n')).not.toMatch(TERMINAL)
    expect([effect.length > 0, (await once.admin.audit()).length]).toEqual([true, done])
    expect(await cli(...wordsOf(command)), command).toMatchObject({ code: 0 })
    expect((await once.admin.audit())[0]).toMatchObject({
      actor: desk.asking.person.name,
      reason: expect.stringMatching(/WHY$/),
    })
    if (done === 2) expect((await store.jobs.steps(id))[0]?.result).toBe(JSON.stringify(value))
  }
})

test("an undo leaves a colleague's act that comes after the console's own check", async (context) => {
  const order = await unknownOrder(placeOf((await onPostgres(context)).store))
  const { admin } = order.once
  await order.resolve(foundResult({ id: 'ch_wrong' }))
  const undo: typeof admin.undo = async (reference, by) => {
    if (by.dryRun !== true) {
      await admin.undo(reference, { actor: 'bob', reason: 'wrong charge' })
      await order.resolve(foundResult({ id: order.chargeId }))
    }
    return await admin.undo(reference, by)
  }
  const ann = deskOf({ ...order.once, admin: { ...admin, undo } })
  expect(await ann.act({ act: 'undo', of: { resolve: order.charge } })).toMatchObject({ answer: 'changed' })
  expect(await order.pay()).toEqual({ id: order.chargeId })
})

test('a ticket acts once, and another console is stopped by the version', async (context) => {
  const order = await unknownOrder(placeOf((await onPostgres(context)).store))
  const ann = deskOf(order.once)
  const act = { act: 'finish', id: order.id, job: 'pay', payload: '1' } as const
  const { version } = await ann.preview(act)
  await expect(ann.send(act, null, 't')).rejects.toThrow(/needs the version/)
  const [first, second] = await Promise.all([ann.send(act, version, 't'), ann.send(act, version, 't')])
  expect([first.answer, second, await ann.send(act, version, 't')]).toEqual(['queued', first, first])
  expect(first.message).not.toMatch(TERMINAL)
  await expect(ann.send({ ...act, job: 'other' }, version, 't')).rejects.toThrow(/other input/)
  for (const other of [deskOf(order.once), deskOf(order.once, 'bob', ann.acts)]) {
    expect(await other.send(act, version, 't')).toMatchObject({ answer: 'changed', isDone: false })
  }
  expect((await ann.audit()).entries).toHaveLength(1)
})

test('a failing job is redriven, and aborted while it hangs and renews its lease', async (context) => {
  const { once, store, pool } = await onPostgres(context)
  const { id, name } = new Order(placeOf(store))
  let attempts = 0
  const handler = () => (++attempts === 1 ? Promise.reject(new Error('down')) : hang)
  const kind = once.define('ship', { handler, leaseMs: 3_000, backoff: { minMs: 3_600_000, maxMs: 3_600_000 } })
  const worker = once.worker({ kinds: [kind], pollMs: 20 })
  context.onTestFinished(() => worker.stop())
  const hang = hanging(context)
  await kind.start({ ...name, payload: null })
  await worker.start()
  const ann = deskOf(once)
  const [redrive, cancel] = [
    { act: 'redrive', id },
    { act: 'cancel', id },
  ] as const
  await expect.poll(async () => (await ann.story(id)).acts, UNTIL).toEqual([redrive, cancel])
  expect((await ann.act(redrive)).answer).toBe('redriven')
  await expect.poll(() => attempts, UNTIL).toBe(2)
  expect((await ann.preview(redrive)).objections).toEqual([expect.stringContaining('is working on it')])
  const { version } = await ann.preview(cancel)
  const lease = async () => (await pool.query('select lease_until::text from effectively_once.operation')).rows
  const before = await lease()
  await expect.poll(lease, UNTIL).not.toEqual(before)
  expect(await ann.send(cancel, version)).toMatchObject({ isDone: true, undo: undefined })
  expect((await ann.story(id)).acts).toEqual([])
})

test('input from a browser is refused unless every member is known and valid', async () => {
  const order = await unknownOrder(placeOf(memory()))
  const ann = deskOf(order.once)
  const found = { act: 'resolve', ...order.charge, proof: 'found', result: '1' } as const
  const { version } = await ann.preview(found)
  const wrong: [object, RegExp][] = [
    [{ ...found, wholeOperation: true }, /wholeOperation/],
    [{ ...found, actor: 'bob' }, /actor/],
    [{ ...found, againstEvidence: 'yes' }, /againstEvidence/],
    [{ ...found, result: '{id:1}' }, /not JSON/],
    [{ ...found, result: '12345678901234567891' }, /lose digits/],
    [{ act: 'discardMessage', box: 'inbox', id: '1', final: true }, /final/],
    [{ act: 'undo', of: { resolve: { id: order.id, final: true } } }, /of is missing or invalid/],
    [{ act: 'constructor' }, /no such act/],
  ]
  for (const [act, why] of wrong) {
    await expect(ann.preview(act as Act)).rejects.toThrow(why)
    await expect(ann.send(act as Act, version)).rejects.toThrow(why)
  }
  await expect(ann.acts.act(ann.asking, { act: found, version, ticket: 't', reason: ' ' })).rejects.toThrow(/reason/)
  const bulk = { act: 'discard', filter: { of: 'inbox' }, reason: 'old', final: true } as Bulk
  await expect(runs.bulk(ann.asking, bulk, () => {})).rejects.toThrow(/final/)
  expect((await order.shown()).audit).toEqual([])
})

test('only the newest accounting for a difference has an undo, which accepts no rows any more', async (context) => {
  const order = await unknownOrder(placeOf((await onPostgres(context)).store))
  const ann = deskOf(order.once)
  const rows = (count: number | null) => ({ act: 'accountForRows', ...order.charge, rows: count }) as const
  expect((await ann.preview(rows(2))).undoing).toBe('It can be undone.')
  expect([(await ann.act(rows(2))).undo, (await ann.act(rows(3))).undo]).toEqual([rows(null), rows(null)])
  expect((await ann.audit()).entries.map(({ undo }) => undo)).toEqual([rows(null), undefined])
})

test('an extra call is listed, accounted for, and listed again from the audit log', async (context) => {
  const order = await unknownOrder(placeOf((await onPostgres(context)).store))
  const ann = deskOf(order.once)
  const { providerKey = '' } = (await order.shown()).steps[0] ?? {}
  await order.once.admin.resolve({ id: order.id, wholeOperation: true }, notApplied(), { actor: 'bob', reason: 'gone' })
  const late = { act: 'resolve', ...order.charge, proof: 'found', result: '1' } as const
  expect((await ann.preview(late)).effect.join()).toContain('listed under Attention')
  expect(await ann.act(late)).toMatchObject({ isDone: true, message: expect.not.stringMatching(TERMINAL) })
  const { undo = expect.unreachable() } = await ann.act({ act: 'account', providerKey })
  expect((await ann.preview({ act: 'account', providerKey })).objections).toHaveLength(1)
  expect([(await ann.audit()).entries[0]?.undo, (await ann.preview(undo)).effect.join()]).toEqual([
    undo,
    expect.stringContaining('ann made'),
  ])
  expect([(await ann.act(undo)).answer, (await order.once.admin.unaccounted()).length]).toEqual(['undone', 1])
})

test('an expired mark needs the override, and an entry does not show the message whose id is its number', async (context) => {
  const { once, store, pool } = await onPostgres(context)
  const ann = deskOf(once)
  for (const messageId of ['evt_1', '1']) await quarantine(store, messageId)
  const { data } = await ann.acts.messageData(ann.asking, { id: '1', isEntry: true, reason: 'a complaint' })
  const ofMessage = await ann.acts.messageData(ann.asking, { id: '1', reason: 'a complaint' })
  expect([...data, ...ofMessage.data].map(({ messageId }) => messageId)).toEqual(['evt_1', '1'])
  expect((await ann.audit()).entries[0]).toMatchObject({ act: 'message.read', actor: 'ann', reason: 'a complaint' })
  await pool.query(`insert into effectively_once.inbox (id, consumer, source, message_id, fingerprint, expires_at)
    select mark_id, consumer, source, message_id, fingerprint, now() from effectively_once.inbox_quarantine`)
  const act = { act: 'redriveMessage', box: 'inbox', id: '1' } as const
  expect(await ann.preview(act)).toMatchObject({
    override: 'override',
    objections: [expect.not.stringMatching(TERMINAL)],
  })
  expect([(await ann.act(act)).answer, (await ann.act({ ...act, override: true })).answer]).toEqual([
    'needsOverride',
    'redriven',
  ])
})

test('a stopped bulk act continues, and the audit log offers the undo of each row for a day', async (context) => {
  const { once, store, cli } = await onPostgres(context)
  await sceneOn(store).add(...Array<string>(60).fill('paid'))
  const relay = once.relay({ broker: memoryBroker({ messageBytesMax: 1 }), pollMs: 20 })
  await relay.start()
  await expect.poll(async () => (await once.admin.quarantined()).outbox.length, UNTIL).toBe(60)
  await relay.stop()
  const ann = deskOf(once)
  const bulk = {
    act: 'discard',
    filter: { of: 'outbox', waiting: false, topic: 'paid', exact: true },
    reason: 'old',
  } as const
  const dry = await runs.bulk(ann.asking, { ...bulk, reason: '', dryRun: true, limit: 2 }, () => {})
  expect([dry.total, dry.done, dry.message]).toEqual([60, 0, expect.not.stringMatching(TERMINAL)])
  expect(dry.command).toContain('--exact')
  expect((await cli(...wordsOf(dry.command))).out).toContain('2 of 60 messages discarded')
  const stop = new AbortController()
  const stopped = await runs.bulk({ ...ann.asking, signal: stop.signal }, bulk, ({ done }) => done > 0 && stop.abort())
  expect([stopped, await runs.bulk(ann.asking, bulk, () => {})]).toMatchObject([
    { stopped: true, done: 10 },
    { done: 48 },
  ])
  expect((await ann.audit()).entries.map(({ bulk: act }) => act?.count)).toEqual([58, undefined, undefined])
  const each = (after?: string) => actReads.audit(once.admin, { after, isEach: true })
  const { entries, after } = await each()
  expect([entries.filter(({ undo }) => undo).length, (await each(after)).entries.length]).toEqual([50, 10])
  expect((await ann.act(entries[0]?.undo)).answer).toBe('undone')
  const { next } = await ann.message(entries[0]?.subject ?? '')
  expect((await ann.act(next[0]?.acts[0])).answer).toBe('redriven')
  const undos = async () => (await each()).entries.slice(0, 4).map(({ undo }) => undo !== undefined)
  expect(await undos(), 'redrive, undo, its discard, another discard').toEqual([true, false, false, true])
  vi.useFakeTimers({ toFake: ['Date'], now: Date.now() + 25 * 3_600_000 })
  context.onTestFinished(() => void vi.useRealTimers())
  expect(await undos()).not.toContain(true)
})

test('a role that may not read the steps still gets the state of an operation', async (context) => {
  const { store, pool } = await onPostgres(context)
  const { id } = await unknownOrder(placeOf(store))
  const role = `reader_${randomUUID().slice(0, 8)}`
  await pool.query(`create role ${role}; grant usage on schema effectively_once to ${role};
    grant select on all tables in schema effectively_once to ${role}; revoke select on effectively_once.step from ${role}`)
  const limited = new pg.Pool({ connectionString: pool.options.connectionString, options: `-c role=${role}` })
  context.onTestFinished(() => limited.end())
  const { entries, unrecorded } = await deskOf(sceneOn(postgres(limited) as Store<unknown>).once).story(id)
  expect([entries[0]?.text, unrecorded[0]]).toEqual([
    expect.stringContaining('unknown'),
    expect.stringContaining('may not read'),
  ])
})
