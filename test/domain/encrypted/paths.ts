/**
 * Each way in which a card number can reach the database. A path calls `look` at each moment at which it has stored something,
 * and checks that it reads back what it has stored. It ends with nothing unfinished, in the scope `acme`, and its messages
 * have the field `card`.
 */
import { randomUUID } from 'node:crypto'
import type pg from 'pg'
import { expect } from 'vitest'
import { idempotency, operationStatus, webhook } from '../../../src/adapters/frameworks/fetch/index.ts'
import { stripe } from '../../../src/adapters/webhooks/index.ts'
import { found, type JobMessage, type LiveOp, rejected, unprocessable } from '../../../src/index.ts'
import { type MemoryBroker, memoryBroker } from '../../../tools/memory/broker/index.ts'
import { eventually } from '../../support/eventually.ts'
import { SECRET, stripePost } from '../../support/http/signers.ts'
import { CARD, pay } from '../../support/scenes/card.ts'
import { ACT, type App, drained, post } from '../../support/scenes/encrypted-shop.ts'

export interface Walk {
  readonly once: App
  readonly pool: pg.Pool
  readonly look: () => Promise<void>
}

const card = { card: CARD }
const PAID = [card, [card], card]
const MESSAGE = { topic: 'paid', payload: card, headers: { pan: CARD } }
const operation = () => ({ scope: 'acme', key: `order-${CARD}-${randomUUID()}`, payload: card })
/** Name and code of an error are stored. */
const failure = () => Object.assign(new Error(`card ${CARD}`), { name: `Declined${CARD}`, code: CARD })
/** A ULID of 2020 that ends in the card number. */
const OLD_ID = `01DXF6DT00${CARD}`
const route = { scope: () => 'acme', operation: 'POST /payments' }

/** A call whose answer is lost, and that nothing can look up. */
const chargeInDoubt = (op: LiveOp<pg.PoolClient>) =>
  op.effect('charge', { request: card, delivery: 'at-most-once', call: () => Promise.reject(failure()) })

function brokerWithQueue(options?: Parameters<typeof memoryBroker>[0]): MemoryBroker {
  const broker = memoryBroker(options)
  broker.queue('payments', { topics: ['paid'] })
  return broker
}

const add = ({ once }: Walk, message: object = {}) =>
  once.transaction(operation(), async ({ outbox }) => await outbox.add({ ...MESSAGE, ...message }))

async function published(walk: Walk, message?: object): Promise<MemoryBroker> {
  const broker = brokerWithQueue()
  await add(walk, message)
  await drained(walk.once.relay({ broker }))
  return broker
}

export const PATHS: Readonly<Record<string, (walk: Walk) => Promise<void>>> = {
  async 'a transaction and its rejection'({ once }) {
    for (const [result, outcome] of [
      [card, { value: card }] as const,
      [rejected(card), { rejection: card }] as const,
    ]) {
      const named = operation()
      expect(await once.transaction(named, () => result)).toMatchObject({ ...outcome, replayed: false })
      expect(await once.transaction(named, () => result)).toMatchObject({ ...outcome, replayed: true })
    }
  },

  async 'a statement'({ once }) {
    const named = operation()
    const statement = { text: 'select $1::text as card, 9007199254740993 as id;', values: [CARD] }
    const value = [{ card: CARD, id: 9007199254740993n }]
    expect(await once.statement(named, statement)).toMatchObject({ value, replayed: false })
    expect(await once.statement(named, statement)).toMatchObject({ value, replayed: true })
  },

  async "the application's own transaction"({ once, pool, look }) {
    const [client, named] = [await pool.connect(), operation()]
    await client.query('begin')
    const claimed = await once.in(client).claim(named)
    if (claimed.kind === 'claimed') await once.in(client).succeed(claimed.claim, card)
    await once.in(client).outbox.add(MESSAGE)
    await client.query('commit; begin')
    expect(await once.in(client).claim(named)).toMatchObject({ outcome: { value: card } })
    await client.query('commit')
    client.release()
    await look()
    await drained(once.relay({ broker: brokerWithQueue() }))
  },

  async 'a route, with its Location and a refusal'({ once }) {
    for (const status of [201, 402]) {
      const headers = { location: `/cards/${CARD}` }
      const handle = idempotency(once, route, () => Response.json(card, { status, headers }))
      const key = randomUUID()
      await handle(post(key, card))
      const again = await handle(post(key, card))
      expect([again.status, again.headers.get('location'), await again.json()]).toEqual([
        status,
        headers.location,
        card,
      ])
    }
  },

  async 'a route in steps'({ once, look }) {
    const handle = idempotency(once, { ...route, mode: 'run' }, async (_, { op }) => {
      const paid = await pay(op, CARD, () => look().then(() => card))
      return Response.json(paid, { headers: { location: `/cards/${CARD}` } })
    })
    await handle(post(CARD, card))
    expect(await (await handle(post(CARD, card))).json()).toEqual(PAID)
  },

  async 'once.run, with a message of a step'({ once, look }) {
    const named = operation()
    const run = () =>
      once.run(named, async (op) => {
        await op.transaction('announce', ({ outbox }) => outbox.add(MESSAGE))
        return await pay(op, CARD, () => look().then(() => card))
      })
    await run()
    expect(await run()).toMatchObject({ value: PAID, replayed: true })
    await drained(once.relay({ broker: brokerWithQueue() }))
  },

  async 'a job that fails, is parked and redriven'({ once, look }) {
    let isBroken = true
    const kind = once.define('pay', {
      failuresMax: 1,
      handler: (op, payload: typeof card) => (isBroken ? Promise.reject(failure()) : pay(op, payload.card, () => card)),
    })
    const job = operation()
    await kind.start(job)
    await look()
    const worker = once.worker({ kinds: [kind], pollMs: 20 })
    await worker.start()
    await eventually('the job is parked', async () => (await once.admin.unfinished()).length === 1)
    await look()
    expect((await once.admin.unfinished())[0]?.reason).toBe(`Declined${CARD} ${CARD}`)
    expect((await once.admin.history(job)).at(-1)?.detail).toBe(`Declined${CARD} ${CARD}`)
    isBroken = false
    await once.admin.redrive(job, ACT)
    await eventually('the job has ended', async () => (await once.admin.show(job))?.state === 'succeeded')
    await worker.stop()
    expect(await kind.run(job)).toMatchObject({ value: PAID })
  },

  async 'a call in doubt that an operator resolves, undoes and resolves again'({ once, look }) {
    const named = operation()
    const run = () => once.run(named, chargeInDoubt)
    await expect(run()).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN' })
    const effect = { scope: named.scope, key: named.key, effect: 'charge' }
    expect(await once.admin.resolve(effect, found(card), ACT)).toBe('resolved')
    await look()
    expect(await once.admin.undo({ resolve: effect }, ACT)).toBe('undone')
    expect(await once.admin.resolve(effect, found(card), ACT)).toBe('resolved')
    const shown = await once.admin.show(effect, { data: true })
    expect(shown?.steps).toMatchObject([{ request: JSON.stringify(card), result: JSON.stringify(card) }])
    expect(await run()).toMatchObject({ value: card })
  },

  async 'an outcome of an operator'({ once, look }) {
    const named = operation()
    await once.run(named, chargeInDoubt).catch(() => {})
    const whole = { scope: named.scope, key: named.key, wholeOperation: true }
    expect(await once.admin.resolve(whole, found(card), ACT)).toBe('resolved')
    await look()
    expect(await once.run(named, chargeInDoubt)).toMatchObject({ value: card })
  },

  async 'a request that a job finishes for an operator'({ once, look }) {
    const begin = (op: LiveOp<pg.PoolClient>) => op.transaction('reserve', () => card)
    const handle = idempotency(once, { ...route, mode: 'run' }, async (_, { op }) => {
      await begin(op)
      return new Response(null, { status: 503 })
    })
    await handle(post('k-1', card))
    const kind = once.define('finish', { handler: async (op, payload) => [await begin(op), payload] })
    const named = { scope: ['acme', route.operation], key: 'k-1' }
    expect(await once.admin.finish(named, { job: 'finish', payload: card }, ACT)).toMatchObject({ answer: 'queued' })
    await look()
    const worker = once.worker({ kinds: [kind], pollMs: 20 })
    await worker.start()
    await eventually('the job has ended', async () => (await once.admin.show(named))?.state === 'succeeded')
    await worker.stop()
    expect(await (await handle(post('k-1', card))).json()).toEqual([card, card])
  },

  async 'messages that are published into the history'(walk) {
    const broker = brokerWithQueue()
    await add(walk)
    await add(walk, { payload: Buffer.from(JSON.stringify(card)), contentType: 'application/octet-stream' })
    await walk.look()
    await drained(walk.once.relay({ broker, history: true }))
    const got: unknown[] = []
    const handlers = {
      paid: ({ message }: { message: { body: unknown; headers: object } }) =>
        void got.push(message.body, message.headers),
    }
    await drained(walk.once.consumer({ name: 'billing', source: broker.source('payments'), handlers }))
    expect(got).toMatchObject([card, { pan: CARD }, card, { pan: CARD }])
  },

  async 'a message that the broker refuses'(walk) {
    const broker = brokerWithQueue()
    broker.nackNext(1, `refused ${CARD}`)
    await add(walk)
    const relay = walk.once.relay({ broker, pollMs: 20, backoff: { minMs: 60_000, maxMs: 60_000 } })
    await drained(relay)
    await walk.look()
    const { standstills } = await walk.once.admin.standstills({ of: 'outbox', stillMs: 0 })
    const { id = '', lastError } = standstills[0]?.first ?? {}
    expect(lastError).toContain(CARD)
    await walk.once.admin.redriveMessages({ outbox: [id] }, ACT)
    await relay.start()
    await eventually('it is published', async () => (await relay.health()).pending?.oldestParkedMs === null)
    await relay.stop()
  },

  async 'a message that cannot be published, is redriven and discarded'(walk) {
    const { once, look } = walk
    const broker = brokerWithQueue({ messageBytesMax: 5 })
    const outbox = [(await add(walk)).value]
    await drained(once.relay({ broker }))
    await look()
    await once.admin.redriveMessages({ outbox }, ACT)
    await drained(once.relay({ broker }))
    expect(await once.admin.discardMessages({ outbox }, ACT)).toMatchObject([{ answer: 'discarded' }])
  },

  async 'a message that fails, waits, is quarantined and redriven'(walk) {
    const { once, look } = walk
    const source = (await published(walk)).source('payments')
    const got: unknown[] = []
    const consumer = once.consumer({
      name: 'billing',
      source,
      attemptsMax: 2,
      pollMs: 20,
      backoff: { minMs: 1, maxMs: 1 },
      handlers: {
        async paid({ message, outbox }) {
          got.push([message.body, message.headers['pan']])
          await look()
          if (got.length < 3) throw failure()
          await outbox.add(MESSAGE)
        },
      },
    })
    await consumer.start()
    await eventually('it is quarantined', async () => (await once.admin.quarantined()).inbox.length === 1)
    await look()
    const [entry] = (await once.admin.quarantined()).inbox
    expect(entry?.lastError).toContain(CARD)
    expect(entry?.history).toMatchObject([{ error: expect.stringContaining(CARD) }, {}])
    await once.admin.redriveMessages({ inbox: [entry?.id ?? ''] }, ACT)
    await eventually('it is applied', () => got.length === 3)
    await consumer.stop()
    expect(got).toEqual(Array.from({ length: 3 }, () => [card, CARD]))
    await look()
    await drained(once.relay({ broker: brokerWithQueue() }))
  },

  async 'messages that are unprocessable or have no id, and are discarded'(walk) {
    const { once, look } = walk
    const handlers = { paid: () => Promise.reject(unprocessable('wrong')) }
    for (const identify of [undefined, () => undefined]) {
      const source = (await published(walk)).source('payments')
      await drained(once.consumer({ name: 'billing', source, handlers, identify }))
    }
    await look()
    const inbox = (await once.admin.quarantined()).inbox.map(({ id }) => id)
    expect(await once.admin.discardMessages({ inbox }, ACT)).toHaveLength(2)
  },

  async 'a listener'(walk) {
    const got: unknown[] = []
    const listeners = await walk.once.listen({
      sales: { topics: ['paid'], handle: ({ message }) => walk.look().then(() => void got.push(message.body)) },
    })
    await add(walk)
    await listeners.drain()
    await listeners.stop()
    expect(got).toEqual([card])
  },

  async 'the job of a listener'(walk) {
    const job = walk.once.define('mail', {
      handler: (op, { body }: JobMessage<typeof card>) => pay(op, body.card, () => walk.look().then(() => card)),
    })
    const listeners = await walk.once.listen({ mail: { topics: ['paid'], job } })
    const { value: key } = await add(walk)
    await listeners.drain()
    await listeners.stop()
    expect(await walk.once.admin.show({ scope: 'listener:mail', key })).toMatchObject({ state: 'succeeded' })
    await walk.look()
  },

  async 'the response of a webhook, and its parked event'({ once, look }) {
    const options = { from: stripe({ secrets: SECRET }), scope: 'acme', failuresMax: 1 }
    const handle = webhook(once, options, ({ id }) =>
      id === 'evt_2' ? Promise.reject(failure()) : { status: 200, body: card },
    )
    const send = (id: string) =>
      handle(new Request('http://localhost/', { method: 'POST', ...stripePost({ id, ...card }) }))
    await send('evt_1')
    expect(await (await send('evt_1')).json()).toEqual(card)
    expect((await send('evt_2')).status).toBe(202)
    await look()
    const id = (await once.admin.unfinished())[0]?.id ?? ''
    await once.admin.resolve({ id, final: true }, found(card), ACT)
    await look()
    await once.admin.erase({ scope: 'acme' }, ACT)
    // A provider repeats until it gets a 2xx.
    expect((await send('evt_1')).status).toBe(200)
  },

  async 'an expired key that is kept and redriven'({ once, look }) {
    const named = { scope: 'acme', key: OLD_ID, payload: card }
    const call = () => once.transaction(named, () => card, { whenExpired: 'keep' })
    await expect(call()).rejects.toMatchObject({ code: 'KEY_EXPIRED' })
    await look()
    const id = (await once.admin.unfinished())[0]?.id ?? ''
    await once.admin.redrive({ id }, ACT)
    expect(await call()).toMatchObject({ value: card })
  },

  async 'an expired message, and one whose members differ'(walk) {
    const { once, pool, look } = walk
    const broker = brokerWithQueue()
    const id = randomUUID()
    await add(walk)
    await pool.query("update effectively_once.outbox set created_at = now() - interval '1 year'")
    for (const name of ['first', `second${CARD}`]) await add(walk, { id, payload: { ...card, [name]: 1 } })
    await drained(once.relay({ broker }))
    await drained(
      once.consumer({
        name: 'billing',
        source: broker.source('payments'),
        whenExpired: 'keep',
        concurrency: 1,
        handle: () => {},
      }),
    )
    await look()
    const { inbox } = await once.admin.quarantined()
    expect(inbox.map(({ reason }) => reason).sort()).toEqual(['expired', 'mismatch'])
    await once.admin.discardMessages({ inbox: inbox.map((entry) => entry.id) }, ACT)
  },

  async 'a form, with its cookie and its resource'({ once }) {
    const handle = idempotency(once, { ...route, form: true }, async (_, { resource }) => {
      await resource(`/cards/${CARD}`)
      return new Response(null, { status: 303, headers: { location: `/cards/${CARD}`, 'set-cookie': `card=${CARD}` } })
    })
    const body = new URLSearchParams({ idempotency_key: randomUUID(), card: CARD })
    const send = () => handle(new Request('http://localhost/payments', { method: 'POST', body }))
    await send()
    const again = await send()
    expect([again.status, again.headers.get('set-cookie')]).toEqual([303, `card=${CARD}`])
  },

  async 'a job that a route has accepted, with its resource and its status'({ once, look }) {
    const kind = once.define('report', { handler: (op, payload: typeof card) => op.resource(CARD).then(() => payload) })
    const handle = idempotency(once, { ...route, statusPath: '/operations' }, async (_, { accept }) =>
      Response.json(await accept(kind, card), { status: 202 }),
    )
    const { location } = (await (await handle(post(randomUUID(), card))).json()) as { location: string }
    await look()
    const status = () => operationStatus(once, { scope: route.scope })(new Request(`http://localhost${location}`))
    const worker = once.worker({ kinds: [kind], pollMs: 20 })
    await worker.start()
    await eventually('the job has ended', async () => (await (await status()).text()).includes('completed'))
    await worker.stop()
    expect(await (await status()).json()).toMatchObject({ result: { body: card } })
    await look()
    await once.admin.erase({ scope: 'acme' }, ACT)
    expect((await status()).status).toBe(410)
  },

  async 'a request, and the result of its consumer'(walk) {
    const broker = await published(walk, { replyTo: 'replies', correlationId: CARD })
    broker.queue('replies', { topics: [] })
    const got: unknown[] = []
    const source = broker.source('payments')
    await drained(walk.once.consumer({ name: 'billing', source, replies: true, handle: () => card }))
    await drained(
      walk.once.consumer({
        name: 'shop',
        source: broker.source('replies'),
        handle: ({ message }) => void got.push(message.body, message.correlationId),
      }),
    )
    expect(got).toEqual([card, CARD])
  },

  async 'bytes that are sent at most once'(walk) {
    const payload = Buffer.from(JSON.stringify(card))
    await add(walk, {
      payload,
      contentType: 'application/json',
      delivery: 'at-most-once',
      replyTo: 'replies',
      correlationId: CARD,
    })
    await walk.look()
    const { left } = await walk.once.admin.erase({ messages: { field: 'card', value: CARD } }, ACT)
    expect(left).toMatchObject([{ reason: 'unpublished' }])
    await drained(walk.once.relay({ broker: brokerWithQueue(), history: true }))
  },

  async 'the position of a stream'({ once, look }) {
    const stream = { scope: 'acme', name: 'import' }
    await once.chunk(stream, () => card)
    await look()
    expect(await once.checkpoint(stream)).toMatchObject({ position: card })
    expect(await once.chunk<unknown>(stream, ({ position }) => Object.keys(position as object))).toMatchObject({
      position: ['card'],
    })
  },
}
