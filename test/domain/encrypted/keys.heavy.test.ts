/** `encryption` of createOnce in processes that lack a key, have a wrong one, or meet data from before. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type pg from 'pg'
import { expect, onTestFinished, test } from 'vitest'
import { idempotency } from '../../../src/adapters/frameworks/fetch/index.ts'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { createOnce, createRelaySteps, type EncryptionKeys, found } from '../../../src/index.ts'
import { run } from '../../../tools/cli/run.ts'
import { memoryBroker } from '../../../tools/memory/broker/index.ts'
import { columnsWith } from '../../support/dump.ts'
import { eventually } from '../../support/eventually.ts'
import { CARD, keyOf } from '../../support/scenes/card.ts'
import { ACT, type App, drained, KEYS, post, useShop } from '../../support/scenes/encrypted-shop.ts'

const shop = useShop()
const card = { card: CARD }
const ROTATED: EncryptionKeys = { current: 'k2', keys: { ...KEYS.keys, k2: keyOf(2) } }
const LACKING = [
  ['no keys', undefined],
  ['other keys', { current: 'k2', keys: { k2: keyOf(2) } }],
  ['a wrong key of that id', { current: 'k1', keys: { k1: keyOf(3) } }],
] as const
const MISSING = { code: 'SECRET_MISSING', message: expect.stringContaining('key "k1"') }

const add = (once: App, key = 'k') =>
  once.transaction({ scope: 'acme', key, payload: null }, ({ outbox }) => outbox.add({ topic: 'paid', payload: card }))

function queued() {
  const broker = memoryBroker()
  broker.queue('payments', { topics: ['paid'] })
  const got: unknown[] = []
  const consumer = (once: App, type = 'paid') =>
    once.consumer({
      name: 'billing',
      source: broker.source('payments'),
      pollMs: 20,
      handlers: { [type]: ({ message }) => void got.push([message.body, message.attempt]) },
    })
  return { broker, got, consumer }
}

const makeDue = () => shop.pool.query('update effectively_once.inbox_waiting set due_at = now()')
const placesOfMessages = () =>
  Promise.all(['outbox', 'outbox_parked', 'outbox_quarantine'].map((one) => shop.count(one)))

test.each(LACKING)(
  'I7: a relay with %s stops, names the key, and leaves the lane to one that has it',
  async (_, keys) => {
    const { broker, got, consumer } = queued()
    await add(shop.app(KEYS))
    const lacking = shop.app(keys)
    const relay = lacking.relay({ broker })
    await relay.start()
    onTestFinished(() => relay.stop())
    await expect(relay.drain()).rejects.toMatchObject(MISSING)
    expect(await relay.health()).toMatchObject({ state: 'storeUnavailable', reason: 'SECRET_MISSING', lanes: [] })
    expect(lacking.warnings).toMatchObject([{ ...MISSING, code: 'secret-missing' }])
    expect(await placesOfMessages()).toEqual([1, 0, 0])
    await drained(shop.app(KEYS).relay({ broker }))
    await drained(consumer(shop.app()))
    expect(got).toEqual([[card, 1]])
  },
)

test('I7: a relay without the key leaves a parked message as it is', async () => {
  const broker = memoryBroker()
  await add(shop.app(KEYS))
  await drained(shop.app(KEYS).relay({ broker }))
  await shop.pool.query('update effectively_once.outbox_parked set next_at = now()')
  const relay = shop.app().relay({ broker })
  await relay.start()
  const hasStopped = async () => (await relay.health()).reason === 'SECRET_MISSING'
  await eventually(
    'it has met the message',
    async () => (await hasStopped()) || (await shop.count('outbox_parked')) === 0,
  )
  await relay.stop()
  expect(await placesOfMessages()).toEqual([0, 1, 0])
})

test('I7: the command relay without the key fails and names it', async () => {
  await add(shop.app(KEYS))
  const cwd = mkdtempSync(join(tmpdir(), 'eo-keys-'))
  onTestFinished(() => rmSync(cwd, { recursive: true }))
  const config = { once: shop.app(), relay: { broker: memoryBroker() } }
  Reflect.set(globalThis, 'keylessConfig', config)
  onTestFinished(() => void Reflect.deleteProperty(globalThis, 'keylessConfig'))
  writeFileSync(join(cwd, 'effectively-once.config.mjs'), 'export const { once, relay } = globalThis.keylessConfig')
  for (const flags of [[], ['--until-drained']]) {
    const lines: string[] = []
    const io = {
      cwd,
      env: {},
      out: () => {},
      err: (line: string) => lines.push(line),
      signal: new AbortController().signal,
    }
    expect(await run(['relay', ...flags], '0', io)).toBe(1)
    expect(lines.at(-1)).toMatch(/^error: Message \S+ of the outbox is encrypted with key "k1"/)
  }
  expect(await placesOfMessages()).toEqual([1, 0, 0])
})

test('I7: the steps of a relay of your own need the key too', async () => {
  await add(shop.app(KEYS))
  const { outbox } = postgres(shop.pool)
  const claim = { limit: 10, leaseMs: 500 }
  await expect(createRelaySteps(outbox).claimBatch(claim)).rejects.toMatchObject(MISSING)
  const steps = createRelaySteps(outbox, { encryption: KEYS })
  const { messages = [], leaseToken = '' } = (await steps.claimBatch(claim)) ?? {}
  expect(messages).toMatchObject([{ payload: JSON.stringify(card) }])
  await steps.releaseForRetry(messages[0]?.id ?? '', leaseToken, `refused ${CARD}`)
  expect(await columnsWith(shop.pool, CARD)).toEqual([])
  await shop.pool.query('update effectively_once.outbox_lane set owner = null, lease_until = null')
})

test.each(LACKING)('I9: a consumer with %s leaves a waiting message, and counts no attempt', async (_, keys) => {
  const { broker, got, consumer } = queued()
  const keyed = shop.app(KEYS)
  await add(keyed)
  await drained(keyed.relay({ broker }))
  await drained(consumer(keyed, 'other'))
  const lacking = shop.app(keys)
  await drained(consumer(lacking))
  expect(lacking.warnings).toMatchObject([{ ...MISSING, code: 'secret-missing' }])
  expect([got, await shop.count('inbox_quarantine')]).toEqual([[], 0])
  await makeDue()
  await drained(consumer(keyed))
  expect(got).toEqual([[card, 1]])
})

test('a message that was changed in the database is quarantined, and stops no other', async () => {
  const { broker, got, consumer } = queued()
  const once = shop.app(KEYS)
  const [first] = [await add(once, '1'), await add(once, '2'), await add(once, '3')]
  await shop.pool.query('update effectively_once.outbox set id = gen_random_uuid() where id = $1', [first?.value])
  await drained(once.relay({ broker }))
  await drained(consumer(once, 'other'))
  await shop.pool.query(
    "update effectively_once.inbox_waiting set body = body || '\\x00' where seq = (select min(seq) from effectively_once.inbox_waiting)",
  )
  await drained(consumer(once))
  const damaged = [{ reason: 'undecodable', lastError: expect.stringContaining('cannot be decrypted') }]
  expect(await once.admin.quarantined()).toMatchObject({ outbox: damaged, inbox: damaged })
  expect(got).toEqual([[card, 1]])
  expect((await shop.app().admin.quarantined()).outbox).toMatchObject([{ lastError: '(encrypted with key "k1")' }])
})

test.each(LACKING)('I1: with %s a retry fails as retryable, and does not run', async (_, keys) => {
  let runs = 0
  const named = { scope: 'acme', key: 'k', payload: null }
  const route = (once: App) =>
    idempotency(once, { scope: () => 'acme', operation: 'POST /payments', keepResponse: false }, () =>
      Response.json(++runs),
    )
  const work = async ({ tx }: { tx: pg.PoolClient }) => (await tx.query('select')) && ++runs
  await shop.app(KEYS).transaction(named, work)
  await route(shop.app(KEYS))(post('k', card))
  await expect(shop.app(keys).transaction(named, work)).rejects.toMatchObject({ code: 'SECRET_MISSING' })
  expect(await (await route(shop.app(keys))(post('k', card))).json()).toMatchObject({
    status: 503,
    code: 'SECRET_MISSING',
  })
  expect(runs).toBe(2)
})

test('T2: resolve, finish, show and erase without the key stop and name it', async () => {
  const named = { scope: 'acme', key: 'k' }
  await shop
    .app(KEYS)
    .run({ ...named, payload: null }, async (op) => {
      await op.transaction('add', ({ outbox }) => outbox.add({ topic: 'paid', payload: card }))
      await op.effect('charge', {
        request: card,
        delivery: 'at-most-once',
        call: () => Promise.reject(new Error('lost')),
      })
    })
    .catch(() => {})
  const { admin } = shop.app()
  for (const act of [
    () => admin.resolve({ ...named, effect: 'charge' }, found(card), ACT),
    () => admin.resolve({ ...named, wholeOperation: true }, found(card), ACT),
    () => admin.finish(named, { job: 'pay', payload: card }, ACT),
    () => admin.show(named, { data: true }),
    () => admin.erase({ messages: { field: 'card', value: CARD } }, ACT),
  ]) {
    await expect(act()).rejects.toMatchObject(MISSING)
  }
  expect(await admin.show(named)).toMatchObject({ state: 'unknown', audit: [] })
})

test.each([
  ['before encryption was switched on', undefined, KEYS],
  ['before a rotation', KEYS, ROTATED],
])('SC23: data from %s is replayed, run, published and consumed', async (_, before, after) => {
  const { broker, got, consumer } = queued()
  const [old, fresh] = [shop.app(before), shop.app(after)]
  const kindOf = (once: App) => once.define('pay', { handler: (op, payload) => op.memo('token', () => payload) })
  const route = (once: App, body: unknown) =>
    idempotency(once, { scope: () => 'acme', operation: 'POST /payments' }, () => Response.json(body))(post('k', card))
  const job = { scope: 'acme', key: 'job', payload: card }
  const stream = { scope: 'acme', name: 'import' }
  await add(old, 'waits')
  await drained(old.relay({ broker }))
  await drained(consumer(old, 'other'))
  const { value } = await add(old)
  await kindOf(old).start(job)
  await route(old, card)
  await old.chunk(stream, () => card)

  expect(await add(fresh)).toMatchObject({ value, replayed: true })
  expect(await (await route(fresh, null)).json()).toEqual(card)
  expect(await fresh.checkpoint(stream)).toMatchObject({ position: card })
  const worker = fresh.worker({ kinds: [kindOf(fresh)] })
  await worker.start()
  await eventually('the job has ended', async () => (await fresh.admin.show(job))?.state === 'succeeded')
  await worker.stop()
  expect(await kindOf(fresh).run(job)).toMatchObject({ value: card })
  await drained(fresh.relay({ broker }))
  await drained(consumer(fresh))
  expect(got).toEqual([
    [card, 1],
    [card, 1],
  ])
})

test('rows as they were first encrypted and erased are read', async () => {
  await shop.pool.query(readFileSync('test/released/stored/encrypted-2.sql', 'utf8'))
  const once = shop.app({ current: 'a', keys: { a: keyOf(1) } })
  const { broker, got, consumer } = queued()
  expect(await add(once, 'kept')).toMatchObject({ value: card, replayed: true })
  await expect(add(once, 'erased')).rejects.toMatchObject({ code: 'ERASED' })
  expect(await once.checkpoint({ scope: 'acme', name: 'import' })).toMatchObject({ position: card })
  await drained(once.relay({ broker }))
  await drained(consumer(once))
  expect(got).toEqual([
    [card, 1],
    [card, 1],
  ])
})

test('T2: with refusePlain a plain outcome is not returned, and a plain message is not published', async () => {
  await add(shop.app())
  const strict = shop.app({ ...KEYS, refusePlain: true })
  await expect(add(strict)).rejects.toMatchObject({ code: 'RESULT_UNAVAILABLE' })
  await add(strict, 'other')
  expect(await add(strict, 'other')).toMatchObject({ replayed: true })
  await drained(strict.relay({ broker: queued().broker }))
  expect(await placesOfMessages()).toEqual([0, 0, 1])
})

test('a kind with keys of its own works within an application that encrypts', async () => {
  const encryption = { current: 'own', keys: { own: keyOf(5) }, refusePlain: true }
  const kind = shop.app(KEYS).define('pay', { encryption, handler: (_, payload) => payload })
  const job = { scope: 'acme', key: 'k', payload: card }
  await kind.run(job)
  expect(await kind.run(job)).toMatchObject({ value: card, replayed: true })
})

test('I1: an encrypted statement commits with its record or not at all', async () => {
  await shop.pool.query('create table charges (id int)')
  const once = createOnce({ store: postgres(shop.pool), encryption: KEYS, outcomeBytesMax: 1_024, quiet: true })
  const charge = (key: string, length: number) =>
    once.statement(
      { scope: 'acme', key, payload: null },
      { text: "insert into charges values (1) returning repeat('x', $1)", values: [length] },
    )
  await expect(charge('large', 2_000)).rejects.toMatchObject({ code: 'OUTCOME_TOO_LARGE' })
  const all = await Promise.all(Array.from({ length: 6 }, () => charge('k', 1)))
  expect(all.filter(({ replayed }) => !replayed)).toHaveLength(1)
  expect((await shop.pool.query('select from charges')).rowCount).toBe(1)
  await shop.pool.query("update effectively_once.operation set expires_at = now() - interval '1 second'")
  expect(await charge('k', 1)).toMatchObject({ replayed: false })
})
