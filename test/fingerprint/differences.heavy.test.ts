/** A mismatch names the members that differ, and `ignoreMembers` leaves some out: on every entry point and store. */
import { randomUUID } from 'node:crypto'
import http from 'node:http'
import { gzipSync } from 'node:zlib'
import express from 'express'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { idempotency as onExpress } from '../../src/adapters/frameworks/express/index.ts'
import { idempotency } from '../../src/adapters/frameworks/fetch/index.ts'
import type { RouteOptions } from '../../src/http/options.ts'
import {
  type ConsumerEvent,
  createOnce,
  type LiveConsumerOptions,
  type LiveOnce,
  type OnceOptions,
} from '../../src/index.ts'
import type { OpenStore } from '../../tools/conformance/store/harness.ts'
import { memoryBroker } from '../../tools/memory/broker/index.ts'
import { eventually } from '../support/eventually.ts'
import { listen } from '../support/http/adapters/node.ts'
import { QUICK, STORES } from '../support/scenes/inbox.ts'

const [K1, K2] = [Buffer.alloc(32, 1), Buffer.alloc(32, 2)]
const SECRETS = { current: 'k1', keys: { k1: K1 } }
const ROTATED = { current: 'k2', keys: { k1: K1, k2: K2 } }
const FIRST = { cents: 4200, card: { last: 'secret-a' }, sentAt: 1 }
const LATER = { ...FIRST, sentAt: 2 }
const OTHER = { ...LATER, card: { last: 'secret-b' } }
const IGNORED = ['sentAt']

type Paths = readonly string[] | undefined
/** `same` for a first call and a repeat; otherwise the paths that differ. */
type Answer = 'same' | 'not known' | readonly string[]
type Send = (once: LiveOnce<unknown>, key: string, payload: object, ignoreMembers: Paths) => Promise<Answer>

function answerOf(call: Promise<unknown>): Promise<Answer> {
  return call.then(
    () => 'same',
    (error: Error & { code?: string; differences?: string[] }) => {
      if (error.code !== 'IDEMPOTENCY_KEY_REUSED') throw error
      expect(JSON.stringify(error)).not.toContain('secret-')
      expect(error.message).toContain(error.differences?.join(', ') ?? 'members that differ are not known')
      return error.differences ?? 'not known'
    },
  )
}

async function post(
  once: LiveOnce<unknown>,
  key: string,
  init: RequestInit & { url?: string },
  options: Partial<Omit<RouteOptions<Request>, 'operation'>>,
) {
  const all = { scope: () => 'acme', operation: 'orders', writes: 'none', showDifferences: true, ...options } as const
  const headers = { 'idempotency-key': key, ...(init.headers as object) }
  const request = new Request(`http://127.0.0.1${init.url ?? '/orders'}`, { method: 'POST', ...init, headers })
  return await idempotency(once, all, () => new Response('made'))(request)
}

async function routeAnswer(...given: Parameters<typeof post>): Promise<Answer> {
  const response = await post(...given)
  if (response.status === 200) return 'same'
  expect(response.status).toBe(422)
  return ((await response.json()) as { differences: string[] | null }).differences ?? 'not known'
}

const json = (body: unknown) => ({
  headers: { 'content-type': 'application/json' },
  body: typeof body === 'string' ? body : JSON.stringify(body),
})

/** Delivers one message to a new consumer, and returns when it has been dealt with. */
async function deliver(
  once: LiveOnce<unknown>,
  id: string,
  payload: string | Uint8Array,
  options: Partial<LiveConsumerOptions<unknown>>,
) {
  const broker = memoryBroker()
  broker.queue('orders', { topics: ['#'] })
  const events: ConsumerEvent[] = []
  const onEvent = (event: ConsumerEvent) => events.push(event)
  const consumer = once.consumer({
    name: id,
    source: broker.source('orders'),
    ...QUICK,
    handle() {},
    onEvent,
    ...options,
  })
  const message = {
    id,
    topic: 'order',
    orderingKey: null,
    payload,
    contentType: 'application/json',
    headers: {},
    createdAtMs: 0,
  }
  broker.openPublisher({ publishTimeoutMs: 5_000 }).publish(message, () => {})
  await consumer.start()
  const ends = ['applied', 'duplicate', 'quarantined', 'waiting']
  await eventually('the message is dealt with', () => events.some(({ event }) => ends.includes(event)))
  await consumer.stop()
  return events
}

async function consumerAnswer(...given: Parameters<typeof deliver>): Promise<Answer> {
  const events = await deliver(...given)
  const mismatch = events.find((event) => event.event === 'mismatch')
  if (mismatch === undefined) return 'same'
  const [once, id] = given
  const entries = (await once.admin.quarantined({ of: 'inbox' })).inbox.filter(({ messageId }) => messageId === id)
  expect(entries.map(({ lastError }) => lastError).join()).toContain(mismatch.differences?.join(', ') ?? 'not known')
  expect(events.find((event) => event.event === 'quarantined')?.differences).toEqual(mismatch.differences)
  expect(JSON.stringify([events, entries])).not.toContain('secret-')
  return mismatch.differences ?? 'not known'
}

describe.each(Object.entries(STORES))('%s', (name, harness) => {
  let opened: OpenStore<unknown>
  beforeAll(async () => {
    opened = await harness.open()
  })
  afterAll(() => opened.close())

  const onceWith = (secrets: OnceOptions<unknown>['secrets'], options = {}) =>
    createOnce({ store: opened.store, secrets, quiet: true, ...options })
  const operation = (key: string, payload: object, ignoreMembers: Paths) => ({
    scope: 'acme',
    key,
    payload,
    ignoreMembers,
  })
  const kindOf = (once: LiveOnce<unknown>, ignoreMembers: Paths) => once.define('pay', { ignoreMembers, handler() {} })
  const job = (key: string, payload: object) => ({ scope: 'acme', key, payload })

  const ENTRIES: Record<string, Send> = {
    transaction: (once, ...given) => answerOf(once.transaction(operation(...given), () => 1)),
    run: (once, ...given) => answerOf(once.run(operation(...given), () => 1)),
    claim: (once, ...given) =>
      opened.transaction(async (tx) => {
        const answer = await once.in(tx).claim(operation(...given))
        if (answer.kind === 'claimed') await once.in(tx).succeed(answer.claim, 1)
        return answer.kind === 'mismatch' ? (answer.differences ?? 'not known') : 'same'
      }),
    start: (once, key, payload, paths) => answerOf(kindOf(once, paths).start(job(key, payload))),
    startIn: (once, key, payload, paths) =>
      answerOf(opened.transaction((tx) => kindOf(once, paths).startIn(tx, job(key, payload)))),
    'run of a job': (once, key, payload, paths) => answerOf(kindOf(once, paths).run(job(key, payload))),
    route: (once, key, payload, ignoreMembers) => routeAnswer(once, key, json(payload), { ignoreMembers }),
    'route with steps': (once, key, payload, ignoreMembers) =>
      routeAnswer(once, key, json(payload), { ignoreMembers, mode: 'run' }),
    consumer: (once, key, payload, ignoreMembers) =>
      consumerAnswer(once, key, JSON.stringify(payload), { ignoreMembers }),
    ...(name !== 'memory' && {
      statement: (once, ...given) => answerOf(once.statement(operation(...given), { text: 'select 1' })),
    }),
  }

  describe.each(Object.entries(ENTRIES))('%s', (_entry, send) => {
    test('R04, R33: a mismatch names the members with a secret, also after its rotation, and otherwise says that it cannot', async () => {
      const [keyed, older] = [randomUUID(), randomUUID()]
      await send(onceWith(SECRETS), keyed, FIRST, undefined)
      expect(await send(onceWith(ROTATED), keyed, OTHER, undefined)).toEqual(['card.last', 'sentAt'])
      await send(onceWith(undefined), older, FIRST, undefined)
      expect(await send(onceWith(undefined), older, OTHER, undefined)).toBe('not known')
      expect(await send(onceWith(SECRETS), older, LATER, undefined)).toBe('not known')
    })

    test('R64, I4: a repeat may differ in an ignored member, and in no other', async () => {
      for (const secrets of [undefined, SECRETS]) {
        const [once, key] = [onceWith(secrets), randomUUID()]
        await send(once, key, FIRST, IGNORED)
        expect(await send(once, key, LATER, IGNORED)).toBe('same')
        expect(await send(once, key, OTHER, IGNORED)).toEqual(secrets ? ['card.last'] : 'not known')
        expect(await send(once, key, FIRST, undefined)).toBe(secrets ? 'same' : 'not known')
      }
    })

    test('R64, I4: a record from before ignoreMembers takes an equal repeat, and with a secret one that differs only there', async () => {
      for (const secrets of [undefined, SECRETS]) {
        const [once, key] = [onceWith(secrets), randomUUID()]
        await send(once, key, FIRST, undefined)
        expect(await send(once, key, FIRST, IGNORED)).toBe('same')
        expect(await send(once, key, LATER, IGNORED)).toBe(secrets ? 'same' : 'not known')
        expect(await send(once, key, OTHER, IGNORED)).toEqual(secrets ? ['card.last'] : 'not known')
      }
    })
  })

  test('a job that waits since before ignoreMembers is run by a caller whose payload differs only there', async () => {
    const [once, key] = [onceWith(SECRETS), randomUUID()]
    await kindOf(once, undefined).start(job(key, FIRST))
    expect(await kindOf(once, IGNORED).run(job(key, LATER))).toMatchObject({ replayed: false })
    expect(await answerOf(once.define('other', { handler() {} }).start(job(key, FIRST)))).toEqual(['(kind)'])
  })

  test('R33: a message is compared with one that waits, and after that one was applied from the table', async () => {
    const [once, id] = [onceWith(SECRETS), randomUUID()]
    const unhandled = { handle: undefined, handlers: { other() {} } }
    await deliver(once, id, JSON.stringify(FIRST), unhandled)
    expect(await consumerAnswer(once, id, JSON.stringify(LATER), { ...unhandled, ignoreMembers: IGNORED })).toBe('same')
    expect(await consumerAnswer(once, id, JSON.stringify(OTHER), unhandled)).toEqual(['card.last', 'sentAt'])
    let applied = 0
    const options = { name: id, ...QUICK, eager: true, ignoreMembers: IGNORED, handle: () => (applied += 1) }
    const broker = memoryBroker()
    broker.queue('idle', { topics: [] })
    const consumer = once.consumer({ ...options, source: broker.source('idle') })
    await consumer.start()
    await eventually('the first is applied', () => applied === 1)
    await consumer.stop()
    expect(await consumerAnswer(once, id, JSON.stringify(LATER), options)).toBe('same')
    expect(await consumerAnswer(once, id, JSON.stringify({ ...LATER, cents: 1 }), options)).toEqual(['cents'])
    expect(applied).toBe(1)
  })

  if (name !== 'memory') return

  async function second(
    first: Parameters<typeof post>[2],
    next: typeof first,
    options: Parameters<typeof post>[3] = {},
  ) {
    const [once, key] = [onceWith(SECRETS), randomUUID()]
    await post(once, key, first, options)
    return await routeAnswer(once, key, next, options)
  }

  test('I4: ignoring a member does not round ids of 64 bits, and also works above the limit of canonical JSON', async () => {
    const body = (id: string, sentAt: number, pad = 0) => `{"sentAt":${sentAt}, "id":${id},"pad":"${'x'.repeat(pad)}"}`
    const [one, two] = ['9007199254740993', '9007199254740992']
    const options = { ignoreMembers: IGNORED }
    expect(await second(json(body(one, 1)), json(body(one, 2)), options)).toBe('same')
    expect(await second(json(body(one, 1)), json(body(two, 2)), options)).toEqual(['id'])
    expect(await second(json(body(one, 1, 300_000)), json(body(one, 2, 300_000)), options)).toBe('same')
    const [once, id] = [onceWith(SECRETS), randomUUID()]
    await deliver(once, id, gzipSync(body(one, 1)), options)
    expect(await consumerAnswer(once, id, body(one, 2), options)).toBe('same')
    expect(await consumerAnswer(once, id, body(two, 2), options)).toEqual(['id'])
  })

  test('I4: a body that can be read in two ways has no members, so nothing in it is ignored', async () => {
    const body = (sentAt: number) => json(`{"a":1,"a":2,"sentAt":${sentAt}}`)
    expect(await second(body(1), body(1), { ignoreMembers: IGNORED })).toBe('same')
    expect(await second(body(1), body(2), { ignoreMembers: IGNORED })).toEqual(['(payload)'])
  })

  test.each([URLSearchParams, FormData])('R62: the fields of a form are its members (%o)', async (Form) => {
    const form = (fields: Record<string, string>) => {
      const body = new Form()
      for (const [field, value] of Object.entries(fields)) body.append(field, value)
      return { body }
    }
    const first = form({ csrf: 'a', 'item[0]': 'tea', note: 'x' })
    expect(await second(first, form({ csrf: 'a', 'item[0]': 'milk', gift: '' }))).toEqual([
      '["item[0]"]',
      'note',
      'gift',
    ])
    const options = { ignoreMembers: ['csrf'] }
    expect(await second(first, form({ csrf: 'b', 'item[0]': 'tea', note: 'x' }), options)).toBe('same')
    expect(await second(first, form({ csrf: 'b', 'item[0]': 'tea', note: 'y' }), options)).toEqual(['note'])
    expect(await second(form({ csrf: 'a' }), form({ csrf: 'b' }), options)).toBe('same')
  })

  test('I4: the other parts of a request are named, and count for a record from before ignoreMembers', async () => {
    const [once, key] = [onceWith(SECRETS), randomUUID()]
    const options = { fingerprintHeaders: ['api-version'] }
    await post(once, key, json(FIRST), options)
    const headers = { 'content-type': 'application/merge-patch+json', 'api-version': '2' }
    const other = { ...json(LATER), method: 'PATCH', url: '/carts?dry=1', headers }
    const parts = ['(method)', '(path)', '(query)', '(content-type)', '(header api-version)']
    expect(await routeAnswer(once, key, other, { ...options, ignoreMembers: IGNORED })).toEqual(parts)
  })

  test.each(['json', 'urlencoded'] as const)(
    'R64: a body that express.%s has parsed has members, even if the handler changes it',
    async (parser) => {
      const options = { scope: () => 'acme', writes: 'none', ignoreMembers: IGNORED, showDifferences: true } as const
      const app = express().use(express[parser]())
      app.post('/orders', onExpress(onceWith(SECRETS), options), (req, res) => {
        req.body.cents = 'changed'
        res.json({})
      })
      const served = await listen(http.createServer(app))
      onTestFinished(() => served.close())
      const key = randomUUID()
      const send = async (fields: Record<string, string>) => {
        const { headers, body } = parser === 'json' ? json(fields) : { headers: {}, body: new URLSearchParams(fields) }
        const init = { method: 'POST', headers: { ...headers, 'idempotency-key': key }, body }
        return await (await fetch(`http://127.0.0.1:${served.port}/orders`, init)).json()
      }
      await send({ cents: '1', note: 'a', sentAt: '1' })
      expect(await send({ cents: '1', note: 'a', sentAt: '2' })).toEqual({})
      expect(await send({ cents: '1', note: 'b', sentAt: '2' })).toMatchObject({ differences: ['note'] })
    },
  )

  test('R62: a form with its key in a hidden field may differ in an ignored field', async () => {
    const options = {
      scope: () => 'ann',
      operation: 'pay',
      writes: 'none',
      form: true,
      keyFrom: { field: 'key' },
    } as const
    let runs = 0
    const route = idempotency(
      onceWith(SECRETS),
      { ...options, ignoreMembers: IGNORED },
      () => new Response(`run ${++runs}`),
    )
    const key = randomUUID()
    const submit = (cents: string, sentAt: string) =>
      route(new Request('http://127.0.0.1/pay', { method: 'POST', body: new URLSearchParams({ key, cents, sentAt }) }))
    await submit('1', '1')
    expect(await (await submit('1', '2')).text()).toBe('run 1')
    expect((await submit('2', '2')).status).toBeGreaterThanOrEqual(400)
    expect(runs).toBe(1)
  })

  test('T4: without showDifferences the caller learns nothing, and the members are reported after its refusal', async () => {
    const warnings: string[] = []
    const once = onceWith(SECRETS, {
      onEvent: ({ code, message }: Record<string, string>) => warnings.push(`${code} ${message}`),
    })
    const key = randomUUID()
    await post(once, key, json(FIRST), { showDifferences: false })
    const refusal = await post(once, key, json(LATER), { showDifferences: false })
    expect(warnings).toEqual([])
    expect(await refusal.text()).not.toMatch(/differ|sentAt/)
    await eventually('the warning', () => warnings.length > 0)
    expect(warnings).toEqual([expect.stringMatching(/^key-reused .* It differs in sentAt\. /)])
    const own = await post(once, key, json(LATER), { formatRefusal: ({ differences }) => ({ fields: differences }) })
    expect(await own.json()).toEqual({ fields: ['sentAt'] })
  })

  test('a consumer whose secret was removed still knows a duplicate, and names no members', async () => {
    const [once, id] = [onceWith({ current: 'k2', keys: { k2: K2 } }), randomUUID()]
    await deliver(onceWith(SECRETS), id, JSON.stringify(FIRST), {})
    expect(await consumerAnswer(once, id, JSON.stringify(FIRST), {})).toBe('same')
    expect(await consumerAnswer(once, id, JSON.stringify(OTHER), {})).toBe('not known')
  })
})
