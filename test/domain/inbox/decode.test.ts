/** `decode` as a function: Avro, a schema registry that fails, and empty bodies. */
import { gzipSync } from 'node:zlib'
import avro from 'avsc'
import { afterEach, beforeEach, describe, expect, onTestFinished, test } from 'vitest'
import type { Delivery } from '../../../src/contracts/broker/contract.ts'
import { isOutage } from '../../../src/domain/inbox/fallback/schema-registry-outage.ts'
import { type EnvelopeSettings, examine } from '../../../src/domain/inbox/message/envelope.ts'
import { DeliveredMessage } from '../../../src/domain/inbox/message/message.ts'
import type { HandlerOf } from '../../../src/domain/inbox/options.ts'
import { createOnce, type Decode, type Identify, type LiveMessageContext, unprocessable } from '../../../src/index.ts'
import { memory } from '../../../tools/memory/store/index.ts'
import { eventually } from '../../support/eventually.ts'
import { delivered } from '../../support/scenes/delivered.ts'
import { openScene, type Scene, type SceneOptions, STORES } from '../../support/scenes/inbox.ts'

const PAYMENT = avro.Type.forSchema({ type: 'record', name: 'Payment', fields: [{ name: 'cents', type: 'int' }] })
const BAD = Buffer.of(0xff)
const payment = (cents: number) => ({
  id: `m-${cents}`,
  payload: PAYMENT.toBuffer({ cents }),
  contentType: 'avro/binary',
  orderingKey: 'account',
})
const fromAvro: Decode = (bytes) => PAYMENT.fromBuffer(bytes)

function bodyOf(parts: Partial<Delivery>, decode: NonNullable<SceneOptions['decode']>): unknown {
  const settings = { decode, inflatedBytesMax: 1_000 }
  return new DeliveredMessage(delivered(parts), undefined, { id: 'm', source: '' }, settings).body
}

test('a tombstone is null as JSON and empty otherwise, and a function decides for itself', () => {
  const tombstone = { body: Buffer.of(), contentType: undefined }
  const bodies = (['json', 'text', 'bytes', (bytes: Buffer) => bytes.length] as const).map((as) =>
    bodyOf(tombstone, as),
  )
  expect(bodies).toEqual([null, '', Buffer.of(), 0])
  expect(() => bodyOf({ ...tombstone, contentType: 'application/json' }, 'json')).toThrow('not JSON')
})

test('a function gets a body inflated only if its sender names the compression', () => {
  const likeZlib = Buffer.of(0x08, 0x1d, 0x10, 0xff, 0x01)
  expect(bodyOf({ body: likeZlib }, (bytes) => bytes)).toEqual(likeZlib)
  expect(bodyOf({ body: gzipSync(likeZlib), contentEncoding: 'gzip' }, (bytes) => bytes)).toEqual(likeZlib)
})

test.each<[boolean, string, object]>([
  [true, 'fetch failed', {}],
  [true, '', { code: 'ECONNREFUSED' }],
  [true, 'timeout of 1000ms exceeded', { code: 'ECONNABORTED' }],
  [true, 'no schema', { cause: new DOMException('', 'TimeoutError') }],
  [true, 'Confluent_Schema_Registry - Error, status 400', { status: 400 }],
  [true, 'Unknown error: Request failed with status code 502', {}],
  [true, 'Rate exceeded', { $metadata: { httpStatusCode: 429 } }],
  [true, 'Unauthorized', { response: { status: 401 } }],
  [false, 'Schema not found', { status: 404 }],
  [false, 'truncated buffer', { response: null }],
  [false, 'The value of "offset" is out of range', { code: 'ERR_OUT_OF_RANGE' }],
])('a rejection of decode is an outage: %s for "%s" %o', (expected, words, members) => {
  expect(isOutage(Object.assign(new Error(words), members))).toBe(expected)
})

test('a listener waits for a registry, and an inbox returns its error to the host', async () => {
  const outage = Object.assign(new Error('the registry is down'), { status: 503 })
  const answers = [outage, undefined, outage, undefined]
  const decode: Decode = async (bytes, message) => {
    const error = answers.shift()
    if (error !== undefined) throw error
    return fromAvro(bytes, message)
  }
  const bodies: unknown[] = []
  const handle: HandlerOf<LiveMessageContext<unknown>> = ({ message }) => bodies.push(message.body)
  const options = { decode, handle, attemptsMax: 1, pollMs: 10, backoff: { minMs: 5, maxMs: 5 } }
  const once = createOnce({ store: memory(), quiet: true })
  const listeners = await once.listen({ billing: { topics: ['paid'], ...options } })
  onTestFinished(() => listeners.stop())
  const { payload, contentType } = payment(1)
  await once.transaction({ scope: 'shop', key: 'k', payload: null }, async ({ outbox }) => {
    await outbox.add({ topic: 'paid', payload, contentType })
  })
  await eventually('the listener has it', () => bodies.length === 1)
  const inbox = once.inbox({ name: 'billing', ...options })
  await expect(inbox.receive({ id: 'm-1', body: payload })).rejects.toBe(outage)
  await inbox.receive({ id: 'm-1', body: payload })
  expect(bodies).toMatchObject([{ cents: 1 }, { cents: 1 }])
})

describe('an id in the body', () => {
  const identify: Identify = (_, body) => `cents-${(body() as { cents: number }).cents}`
  const idOf = (parts: Partial<Delivery>, own: Partial<EnvelopeSettings>) => {
    const unset = { typeOf: undefined, contentOf: undefined, orderBy: undefined }
    const settings = { consumer: 'a', decode: 'json', inflatedBytesMax: 999, identify, ...unset, ...own } as const
    const examined = examine(delivered({ messageId: 'native', ...parts }), settings)
    return 'reason' in examined ? `${examined.reason}: ${examined.error}` : examined.mark.messageId
  }
  const body = payment(7).payload

  test('identify gets the result of decode', () => {
    expect(idOf({ body }, { decode: fromAvro })).toBe('cents-7')
    expect(idOf({ body: BAD }, { decode: fromAvro })).toMatch(/^undecodable: .*decode failed/)
  })

  test('an id with a missing value is no id, from identify or from the sender', () => {
    const body = Buffer.from('{}')
    expect(idOf({ body }, {})).toMatch(/^no-identity/)
    expect(
      idOf({ body, messageId: 'order:undefined', headers: { 'eo-id': 'other' } }, { identify: undefined }),
    ).toMatch(/^no-identity/)
  })

  test('a message keeps the id that it had while identify got only JSON', () => {
    expect(idOf({ body: Buffer.from('{"cents":1}') }, { decode: () => ({ cents: 2 }) })).toBe('cents-1')
    const forgiving: Identify = (...given) => {
      try {
        return identify(...given)
      } catch {
        return undefined
      }
    }
    expect(idOf({ body }, { decode: fromAvro, identify: forgiving })).toBe('native')
  })

  test('a tombstone gets its usual id if identify reads a field of it', () => {
    expect(idOf({ body: Buffer.of(), contentType: undefined }, {})).toBe('native')
    expect(idOf({ body: Buffer.from('null') }, {})).toMatch(/^no-identity/)
  })

  test('an identify that returns a promise is named as the cause', () => {
    expect(idOf({}, { identify: (() => Promise.reject(new Error('late'))) as never })).toMatch(
      /must not return a promise/,
    )
  })

  test('an inbox throws an outage of the registry, and then applies the message once', async () => {
    const outage = new TypeError('fetch failed')
    const answers = [outage]
    const decode: Decode = async (...given) => {
      for (const error of answers.splice(0)) throw error
      return fromAvro(...given)
    }
    const inbox = createOnce({ store: memory(), quiet: true }).inbox({ name: 'billing', decode, identify, handle() {} })
    await expect(inbox.receive({ body })).rejects.toBe(outage)
    const receipts = await inbox.receiveAll([{ body }, { body }])
    expect(receipts.map(({ outcome }) => outcome)).toEqual(['applied', 'duplicate'])
  })
})

describe.each(Object.entries(STORES))('on %s', (_, harness) => {
  let scene: Scene
  let paid: number[]
  beforeEach(async () => {
    scene = await openScene(harness)
    paid = []
  })
  afterEach(() => scene.close())

  const centsOf = ({ body }: { readonly body: unknown }) => (body as { cents: number }).cents
  const handle: HandlerOf<LiveMessageContext<unknown>> = ({ message }) => paid.push(centsOf(message))
  const quarantined = () => scene.inbox.listQuarantine({ limit: 10 })

  test('messages with an id in the body wait for the registry in their order, and a bad one is quarantined', async () => {
    let refusals = 0
    const decode: Decode = async (bytes, message) => {
      const body = fromAvro(bytes, message) as { cents: number }
      // More than a rejection gets that is no outage.
      if (body.cents === 1 && ++refusals <= 6) throw new TypeError('fetch failed')
      return body
    }
    const identify: Identify = (_, body) => `cents-${centsOf({ body: body() })}`
    await scene.publish(payment(1), payment(2), { id: 'bad', payload: BAD }, { ...payment(2), id: 'again' }, payment(3))
    const consumer = await scene.consume({ decode, identify, handle, orderBy: true, attemptsMax: 1 })
    await eventually('the registry is asked', () => refusals > 0)
    await consumer.drain({ quietMs: 0 })
    expect(paid).toEqual([1, 2, 3])
    expect((await quarantined()).map(({ reason }) => reason)).toEqual(['undecodable'])
  })

  test('Avro is applied once and compared by its bytes, and a bad body is quarantined without its content', async () => {
    const decode: Decode = (bytes, message) => {
      if (message.id === 'bad') throw new Error('card 4242')
      return fromAvro(bytes, message)
    }
    const consumer = await scene.consume({ decode, handle, orderBy: () => 'one' })
    await scene.publish(payment(1), payment(1), { ...payment(2), id: 'm-1' }, { id: 'bad', payload: BAD }, payment(3))
    await scene.settled()
    await consumer.stop()
    expect(paid).toEqual([1])
    const entries = await quarantined()
    expect(entries.map(({ reason }) => reason).sort()).toEqual(['mismatch', 'undecodable'])
    expect(JSON.stringify([entries, scene.events])).not.toContain('card')
    const ids = entries.filter(({ messageId }) => messageId === 'bad').map(({ id }) => id)
    await scene.inbox.redrive(ids, { actor: 'ann', reason: 'decoder mended', override: false })
    await (await scene.consume({ decode: (bytes) => ({ cents: bytes[0] }), handle })).drain({ quietMs: 0 })
    expect(paid).toEqual([1, 0xff, payment(3).payload.readUint8(0)])
  })

  test.each<[string, () => SceneOptions]>([
    ['handle', () => ({ handle })],
    ['handleBatch', () => ({ handleBatch: ({ messages }) => paid.push(...messages.map(centsOf)) })],
  ])('%s: an outage of the registry uses up no attempt and keeps the order of a key', async (_, handlers) => {
    let isDown = true
    const decode: Decode = async (bytes, message) => {
      if (message.id === 'm-1' && isDown) throw new TypeError('fetch failed')
      if (message.id === 'bad') throw unprocessable('not Avro')
      return fromAvro(bytes, message)
    }
    await scene.publish(payment(1), payment(2), { id: 'bad', payload: BAD })
    await scene.consume({ decode, attemptsMax: 1, orderBy: true, ...handlers() })
    const failures = () => scene.reported('waiting').filter(({ errorName }) => errorName === 'TypeError')
    const isGivenUp = () => scene.reported('quarantined').some(({ id }) => id === 'm-1')
    await eventually('it has failed three times', () => failures().length >= 3 || isGivenUp())
    expect(isGivenUp()).toBe(false)
    await scene.settled()
    expect(paid).toEqual([])
    isDown = false
    await eventually('both are applied', () => scene.reported('applied').length === 2)
    expect(paid).toEqual([1, 2])
    expect(await quarantined()).toMatchObject([{ messageId: 'bad', reason: 'undecodable' }])
  })

  test.each<[string, () => SceneOptions]>([
    ['handle', () => ({ handle })],
    ['handleBatch', () => ({ handleBatch: ({ messages }) => paid.push(...messages.map(centsOf)) })],
  ])('%s: a body that decode keeps rejecting is quarantined, and holds its key', async (_, handlers) => {
    const decode: Decode = async (bytes, message) => fromAvro(bytes, message)
    await scene.publish({ ...payment(0), id: 'bad', payload: BAD }, payment(1))
    await scene.consume({ decode, attemptsMax: 2, orderBy: true, ...handlers() })
    await eventually('the next one waits', async () => (await quarantined())[0]?.waitingBehind === 1)
    expect(paid).toEqual([])
    expect(await quarantined()).toMatchObject([{ messageId: 'bad', reason: 'undecodable', attempts: 2 }])
  })

  test('a registry that never answers makes a message wait, and does not hold up an ignored type or the stop', async () => {
    const decode = () => new Promise(() => {})
    const options = { decode, handlers: { paid: handle }, otherTypes: 'ignore', attemptsMax: 1 } as const
    await scene.publish({ ...payment(1), topic: 'paid' })
    const impatient = await scene.consume({ ...options, handlerTimeoutMs: 10 })
    await eventually('it waits', () => scene.reported('waiting').some(({ cause }) => cause?.includes('decode has not')))
    await impatient.stop()
    const patient = await scene.consume({ ...options, stopTimeoutMs: 0 })
    await scene.publish({ topic: 'other' })
    await eventually('the other is ignored', () => scene.reported('applied').length === 1)
    await eventually('the first is decoded again', () => patient.health().running === 1)
    await patient.stop()
    expect([patient.health().running, await quarantined()]).toEqual([0, []])
  })

  test('orderBy cannot read a body that comes as a promise, and the quarantine says so', async () => {
    await scene.consume({ decode: async () => Promise.reject(new Error()), orderBy: (one) => String(one.body) })
    await scene.publish(payment(1))
    await scene.settled()
    expect(await quarantined()).toMatchObject([{ lastError: expect.stringContaining('decode returns a promise') }])
  })
})
