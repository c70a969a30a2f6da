/**
 * A message that cannot be applied now is stored with its bytes: in waiting, or in quarantine until it is redriven.
 */
import { randomUUID } from 'node:crypto'
import { afterEach, beforeEach, describe, expect, test } from 'vitest'
import { unprocessable } from '../../../src/domain/inbox/unprocessable.ts'
import { eventually } from '../../support/eventually.ts'
import { openScene, type Scene, STORES } from '../../support/scenes/inbox.ts'

const ACT = { actor: 'ops@example.com', reason: 'the handler is mended' }

describe.each(Object.entries(STORES))('waiting and quarantined messages on %s', (name, harness) => {
  let scene: Scene
  beforeEach(async () => {
    scene = await openScene(harness)
  })
  afterEach(() => scene.close())

  test('R33, SC42: the same id with other content is quarantined and reported', async () => {
    const id = randomUUID()
    await scene.publish({ id, payload: '{"amount":1}' })
    await scene.consume()
    await scene.settled()
    await scene.publish({ id, payload: '{"amount":2}' })
    await scene.settled()
    expect(await scene.applied(id)).toBe(1)
    expect(scene.reported('mismatch').map((event) => event.id)).toEqual([id])
    const [entry] = await scene.inbox.listQuarantine({ limit: 10 })
    expect(entry).toMatchObject({ messageId: id, reason: 'mismatch' })
    const kept = await scene.inbox.readQuarantined(entry?.id ?? '')
    expect(Buffer.from(kept?.body ?? []).toString()).toBe('{"amount":2}')
  })

  test('B73: two bodies without an id are both quarantined, and neither counts as a duplicate', async () => {
    await scene.publish(
      { id: '', payload: '{"n":1}' },
      { id: ' ', payload: '{"n":2}' },
      { id: '00000000-0000-0000-0000-000000000000', payload: '{"n":2}' },
    )
    await scene.consume()
    await scene.settled()
    const entries = await scene.inbox.listQuarantine({ limit: 10 })
    expect(entries.map((entry) => entry.reason)).toEqual(['no-identity', 'no-identity', 'no-identity'])
    expect(scene.reported('duplicate')).toEqual([])
    expect(scene.reported('quarantined').map((event) => event.id)).toEqual([undefined, undefined, undefined])
  })

  test('R34: a body that does not parse is quarantined at once with its bytes, even if the handler catches the error', async () => {
    await scene.publish({ id: 'bad', payload: '{"n":' }, { id: 'swallowed', payload: 'x' })
    await scene.consume({
      handle: async ({ tx, message }) => {
        try {
          expect(message.body).toBeDefined()
        } catch (error) {
          if (message.id === 'bad') throw new Error('wrapped', { cause: error })
        }
        await scene.write(tx, message.id)
      },
    })
    await scene.settled()
    const entries = await scene.inbox.listQuarantine({ limit: 10 })
    expect(entries.map((entry) => [entry.messageId, entry.reason])).toContainEqual(['bad', 'undecodable'])
    const bad = entries.find((entry) => entry.messageId === 'bad')
    expect(Buffer.from((await scene.inbox.readQuarantined(bad?.id ?? ''))?.body ?? []).toString()).toBe('{"n":')
    expect(await scene.applied('bad')).toBe(0)
    expect(scene.reported('waiting')).toEqual([])
  })

  test('R34, R38, B73: a CloudEvent whose id is a number and that has no source is quarantined with its bytes', async () => {
    const payload = '{"specversion":"1.0","id":7,"type":"paid","data":{"a":1}}'
    await scene.publish({ id: 'native', contentType: 'application/cloudevents+json', payload })
    await scene.consume()
    await scene.settled()
    const [entry] = await scene.inbox.listQuarantine({ limit: 10 })
    expect(entry).toMatchObject({ reason: 'undecodable', lastError: expect.stringContaining('a CloudEvent needs id') })
    expect(Buffer.from((await scene.inbox.readQuarantined(entry?.id ?? ''))?.body ?? []).toString()).toBe(payload)
    expect([await scene.applied('native'), await scene.applied('7')]).toEqual([0, 0])
  })

  test('R34, B75: a failing message waits in the database, spaced out, and ends in quarantine with its history', async () => {
    let runs = 0
    const [, good] = await scene.publish({ id: 'bad' }, { id: 'good' })
    await scene.consume({
      attemptsMax: 4,
      concurrency: 1,
      handle: async ({ tx, message }) => {
        await scene.write(tx, message.id)
        if (message.id !== 'bad') return
        runs += 1
        expect(message.attempt).toBe(runs)
        expect(message.redelivered).toBe(runs > 1)
        throw new Error(`failure ${runs}`)
      },
    })
    await scene.settled()
    expect(await scene.applied(good ?? '')).toBe(1)
    await eventually('it is quarantined', async () => (await scene.inbox.listQuarantine({ limit: 1 })).length === 1)
    const [entry] = await scene.inbox.listQuarantine({ limit: 1 })
    expect(entry).toMatchObject({ messageId: 'bad', reason: 'exhausted', attempts: 4 })
    expect(entry?.lastError).toMatch(/^Error at inbox\/parking\.test\.ts:/)
    expect(entry?.history.length).toBe(4)
    expect(runs).toBe(4)
    expect(await scene.applied('bad')).toBe(0)
    expect(scene.reported('waiting').map((event) => [event.reason, event.attempt])).toEqual([
      ['failed', 1],
      ['failed', 2],
      ['failed', 3],
    ])
  })

  test('R34: a message that fails once is applied by its second attempt, from the database', async () => {
    let runs = 0
    await scene.publish({ id: 'm' })
    const consumer = await scene.consume({
      handle: async ({ tx, message }) => {
        runs += 1
        await scene.write(tx, message.id)
        if (runs === 1) throw new Error('no')
      },
    })
    await eventually('it is applied', async () => (await scene.applied('m')) === 1)
    await consumer.drain()
    expect(await scene.inbox.listWaiting({ limit: 1 })).toEqual([])
    expect(runs).toBe(2)
  })

  test('R44: an unprocessable message is quarantined without another attempt', async () => {
    let runs = 0
    await scene.publish({ id: 'm' })
    await scene.consume({
      handle: () => {
        runs += 1
        throw unprocessable('no order')
      },
    })
    await scene.settled()
    expect(await scene.inbox.listQuarantine({ limit: 1 })).toMatchObject([{ reason: 'refused', messageId: 'm' }])
    expect(runs).toBe(1)
  })

  test('R34: a type without a handler waits, is never marked done, and comes when a handler is there', async () => {
    const [shipped] = await scene.publish({ topic: 'order.shipped.v1' })
    const [created] = await scene.publish({ topic: 'order.created.v1' })
    const apply = ({ tx, message }: { tx: unknown; message: { id: string } }) => scene.write(tx, message.id)
    const old = await scene.consume({ handlers: { 'order.created.v1': apply } })
    await scene.settled()
    await eventually('the known type is applied', async () => (await scene.applied(created ?? '')) === 1)
    expect(await scene.inbox.listWaiting({ limit: 10 })).toMatchObject([
      { reason: 'no-handler', attempts: 0, messageId: shipped },
    ])
    await old.drain()
    await old.stop()
    expect(await scene.applied(shipped ?? '')).toBe(0)
    await scene.consume({ handlers: { 'order.created.v1': apply, 'order.shipped.v1': apply } })
    await eventually('the new type is applied', async () => (await scene.applied(shipped ?? '')) === 1)
  })

  test('R34: a message whose handler was removed waits uncounted, however often it is looked at', async () => {
    await scene.publish({ id: 'm', topic: 'a' })
    const failing = await scene.consume({
      handlers: { a: () => Promise.reject(new Error('no')) },
      backoff: { minMs: 60_000 },
    })
    await scene.settled()
    await failing.stop()
    await scene.inbox.hasten('billing')
    await scene.consume({ handlers: { b: () => {} } })
    await eventually(
      'it waits for a handler',
      async () => (await scene.inbox.listWaiting({ limit: 1 }))[0]?.reason === 'no-handler',
    )
    expect(await scene.inbox.listWaiting({ limit: 1 })).toMatchObject([{ attempts: 1, claimed: false }])
  })

  test('R45: a redriven message is applied under its own id', async () => {
    let broken = true
    await scene.publish({ id: 'm' })
    const consumer = await scene.consume({
      attemptsMax: 1,
      handle: async ({ tx, message }) => {
        if (broken) throw new Error('no')
        await scene.write(tx, message.id)
      },
    })
    await scene.settled()
    const [entry] = await scene.inbox.listQuarantine({ limit: 1 })
    broken = false
    expect(await scene.inbox.redrive([entry?.id ?? ''], { ...ACT, override: false })).toEqual(['redriven'])
    await consumer.drain()
    expect(await scene.applied('m')).toBe(1)
    expect(
      await scene.inbox.lookup([
        { id: entry?.markId ?? '', consumer: 'billing', source: '', messageId: 'm', fingerprint: new Uint8Array(32) },
      ]),
    ).toEqual(['mismatch'])
    await scene.publish({ id: 'm' })
    await scene.settled()
    expect(await scene.applied('m')).toBe(1)
  })

  test('R45: a message that typeOf has refused gets its type when it is redriven after a fix', async () => {
    const [id = ''] = await scene.publish({ payload: '{"kind":7}' })
    const handlers = {
      'kind 7': ({ tx, message }: { tx: unknown; message: { id: string } }) => scene.write(tx, message.id),
    }
    const broken = await scene.consume({ handlers, typeOf: (message) => (message.body as { kind: string }).kind })
    await scene.settled()
    await broken.stop()
    const [entry] = await scene.inbox.listQuarantine({ limit: 10 })
    expect(entry).toMatchObject({ messageId: id, reason: 'undecodable' })
    await scene.inbox.redrive([entry?.id ?? ''], { ...ACT, override: false })
    await scene.consume({ handlers, typeOf: (message) => `kind ${(message.body as { kind: number }).kind}` })
    await eventually('it is applied', async () => (await scene.applied(id)) === 1)
  })

  test('B81: a message redriven long after it was applied is recognised, or needs the operator’s override', async () => {
    await scene.publish({ id: 'm' })
    const consumer = await scene.consume({ retentionMs: 8 * 86_400_000 })
    await scene.settled()
    const [about] = scene.reported('applied')
    expect(about?.id).toBe('m')
    // A copy of the applied message stays in quarantine for 30 days.
    await scene.publish({ id: 'm', payload: '{"other":true}' })
    await scene.settled()
    const [mismatch] = await scene.inbox.listQuarantine({ limit: 1 })
    const kept = await scene.inbox.readQuarantined(mismatch?.id ?? '')
    expect(kept).toBeDefined()
    await scene.opened.advance(30 * 86_400_000)
    await scene.inbox.purgeMarks({ graceMs: 0, limit: 100 })
    await scene.publish({ id: 'm' })
    await scene.settled()
    const expired = (await scene.inbox.listQuarantine({ limit: 10 })).find((entry) => entry.reason === 'expired')
    expect(expired?.messageId).toBe('m')
    await scene.inbox.redrive([expired?.id ?? ''], { ...ACT, override: false })
    await eventually('it is back', async () =>
      (await scene.inbox.listQuarantine({ limit: 10 })).some(
        (entry) => entry.reason === 'expired' && entry.id !== expired?.id,
      ),
    )
    expect(await scene.applied('m')).toBe(1)
    const again = (await scene.inbox.listQuarantine({ limit: 10 })).find((entry) => entry.reason === 'expired')
    await scene.inbox.redrive([again?.id ?? ''], { ...ACT, override: true })
    await consumer.drain()
    expect(await scene.applied('m')).toBe(2)
  })

  test('R30: a duplicate of a message that waits is kept once, and applied once', async () => {
    let broken = true
    await scene.publish({ id: 'm' })
    const consumer = await scene.consume({
      attemptsMax: 1_000,
      backoff: { minMs: 100, maxMs: 100 },
      handle: async ({ tx, message }) => {
        if (broken) throw new Error('no')
        await scene.write(tx, message.id)
      },
    })
    await scene.settled()
    await scene.publish({ id: 'm' }, { id: 'm', payload: '{"other":1}' })
    await scene.settled()
    expect((await scene.inbox.listWaiting({ limit: 10 })).length).toBe(1)
    expect(await scene.inbox.listQuarantine({ limit: 10 })).toMatchObject([{ reason: 'mismatch' }])
    broken = false
    await eventually('it is applied', async () => (await scene.applied('m')) === 1)
    await consumer.drain()
    expect(await scene.inbox.listWaiting({ limit: 10 })).toEqual([])
  })
})
