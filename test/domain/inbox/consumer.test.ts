/**
 * One message at a time: applied once, acknowledged after the commit, recognised when it comes again.
 */
import { randomUUID } from 'node:crypto'
import { afterEach, beforeEach, describe, expect, test } from 'vitest'
import { eventually } from '../../support/eventually.ts'
import { openScene, type Scene, STORES } from '../../support/scenes/inbox.ts'

describe.each(Object.entries(STORES))('consumer on %s', (name, harness) => {
  let scene: Scene
  beforeEach(async () => {
    scene = await openScene(harness)
  })
  afterEach(() => scene.close())

  test('R30, R31: every message is applied once and acknowledged', async () => {
    const ids = await scene.publish(...Array.from({ length: 30 }, () => ({})))
    await scene.consume()
    await scene.settled()
    for (const id of ids) expect(await scene.applied(id)).toBe(1)
    expect(scene.reported('applied').length).toBe(30)
  })

  test('R31, SC43: nothing is acknowledged before the commit', async () => {
    const [id] = await scene.publish({})
    let lengthInside: number | undefined
    await scene.consume({
      // Acknowledgements are not collected: an early one would have left by then.
      prefetch: 1,
      concurrency: 1,
      handle: async ({ tx, message }) => {
        await scene.write(tx, message.id)
        lengthInside = scene.queue.length
      },
    })
    await scene.settled()
    expect(lengthInside).toBe(1)
    expect(await scene.applied(id ?? '')).toBe(1)
  })

  test('R23, R30, R36: a message that the broker takes and delivers twice is applied once and recognised once', async () => {
    const id = randomUUID()
    await scene.publish({ id })
    await scene.consume()
    await scene.settled()
    await scene.publish({ id })
    await scene.settled()
    expect(await scene.applied(id)).toBe(1)
    expect(scene.reported('duplicate').map((event) => event.id)).toEqual([id])
  })

  test('R30: the same message at the same moment, ten times, is applied once', async () => {
    const id = randomUUID()
    await scene.publish(...Array.from({ length: 10 }, () => ({ id })))
    await scene.consume({ concurrency: 10 })
    await scene.settled()
    expect(await scene.applied(id)).toBe(1)
    expect(scene.reported('duplicate').length).toBe(9)
  })

  test('SC41: each consumer deduplicates for itself', async () => {
    const id = randomUUID()
    for (const consumer of ['billing', 'shipping']) {
      await scene.publish({ id })
      const running = await scene.consume({ name: consumer })
      await scene.settled()
      await running.stop()
    }
    expect(await scene.applied(id)).toBe(2)
  })

  test('I9, SC44: outputs are committed with the work, and not at all when it fails', async () => {
    let runs = 0
    await scene.publish({ id: 'm' })
    await scene.consume({
      handle: async ({ outbox }) => {
        runs += 1
        await outbox.add({ topic: 'invoice.created.v1', payload: { run: runs } })
        if (runs === 1) throw new Error('no')
      },
    })
    await eventually('it is applied', () => scene.reported('applied').length === 1)
    const { rows } = await scene.opened.store.outbox.read(0, [], 10, 10_000)
    expect(rows.map((row) => row.payload)).toEqual(['{"run":2}'])
    expect(scene.reported('applied')).toMatchObject([{ outputs: 1, attempt: 2 }])
  })

  test('R35: a stale version is settled without being applied', async () => {
    await scene.publish({ id: 'v2', payload: '{"version":2}' })
    const options = {
      handle: async ({
        tx,
        message,
        ifNewer,
      }: Parameters<NonNullable<Parameters<Scene['make']>[0]>['handle'] & object>[0]) => {
        const { version } = message.body as { version: number }
        if (await ifNewer('order-1', version)) await scene.write(tx, message.id)
      },
    }
    await scene.consume(options)
    await scene.settled()
    await scene.publish({ id: 'v1', payload: '{"version":1}' }, { id: 'v3', payload: '{"version":3}' })
    await scene.settled()
    expect([await scene.applied('v1'), await scene.applied('v2'), await scene.applied('v3')]).toEqual([0, 1, 1])
    expect(
      scene
        .reported('applied')
        .filter((event) => event.stale)
        .map((event) => event.id),
    ).toEqual(['v1'])
    await scene.publish({ id: 'v1', payload: '{"version":1}' })
    await scene.settled()
    expect(scene.reported('duplicate').map((event) => event.id)).toEqual(['v1'])
  })

  test('R35: wrong versions and entities fail the handler, not the consumer', async () => {
    const errors: string[] = []
    await scene.publish({ id: 'm' })
    await scene.consume({
      attemptsMax: 1,
      handle: async ({ ifNewer }) => {
        for (const [entity, version] of [
          ['', 1],
          ['a\0', 1],
          ['a', 1.5],
          ['a', 2n ** 64n],
          ['x'.repeat(256), 1],
        ] as const) {
          await ifNewer(entity, version).catch((error: unknown) => errors.push(String(error)))
        }
      },
    })
    await scene.settled()
    expect(errors.length).toBe(5)
    expect(errors.every((error) => error.startsWith('TypeError: ifNewer'))).toBe(true)
  })

  test('B79, B69: a delivery that is lost before it starts is not started; its redelivery is', async () => {
    const { promise: gate, resolve: release } = Promise.withResolvers<void>()
    const started: string[] = []
    const ids = await scene.publish(...Array.from({ length: 6 }, (_, index) => ({ id: `m${index}` })))
    await scene.consume({
      concurrency: 2,
      prefetch: 6,
      handle: async ({ tx, message }) => {
        started.push(message.id)
        await scene.write(tx, message.id)
        if (started.length <= 2) await gate
      },
    })
    await eventually('two run', () => started.length === 2)
    await eventually('the others are in hand', () => scene.queue.length === 6)
    scene.broker.disconnect()
    await eventually('the loss was reported', () => scene.reported('lost').length === 1)
    expect(scene.reported('lost')).toMatchObject([{ count: 6, started: 2 }])
    release()
    await scene.settled()
    for (const id of ids) expect(await scene.applied(id)).toBe(1)
    // The two that ran were recognised when they came again; each of the others ran once.
    expect(started.length).toBe(6)
    expect(
      scene
        .reported('duplicate')
        .map((event) => event.id)
        .toSorted(),
    ).toEqual(started.slice(0, 2).toSorted())
  })

  test('B69, R31: an acknowledgement after the channel is gone is not a failure; the redelivery is recognised', async () => {
    let inside = false
    const { promise: gate, resolve: release } = Promise.withResolvers<void>()
    await scene.publish({ id: 'm' })
    const consumer = await scene.consume({
      handle: async ({ tx, message }) => {
        await scene.write(tx, message.id)
        inside = true
        await gate
      },
    })
    await eventually('it runs', () => inside)
    scene.broker.outage()
    await eventually('health says so', () => consumer.health().state === 'disconnected')
    expect(consumer.health().reason).toContain('outage')
    release()
    await eventually('it is applied', async () => (await scene.applied('m')) === 1)
    scene.broker.recover()
    await scene.settled()
    expect(consumer.health().state).toBe('running')
    expect(await scene.applied('m')).toBe(1)
    expect(scene.reported('duplicate').length).toBe(1)
    expect(scene.reported('waiting')).toEqual([])
  })

  test('I15: redelivered messages run alone, each claimed before it runs', async () => {
    const [first] = [await scene.consume({ handle: () => new Promise(() => {}), concurrency: 5, stopTimeoutMs: 0 })]
    await scene.publish(...Array.from({ length: 5 }, (_, index) => ({ id: `m${index}` })))
    await eventually('all run', () => first.health().running === 5)
    await first.stop()
    let running = 0
    await scene.publish({ id: 'fresh' })
    await scene.consume({
      concurrency: 5,
      handle: async ({ tx, message }) => {
        running += 1
        if (message.redelivered) {
          expect(running).toBe(1)
          const [row] = (await scene.inbox.listWaiting({ limit: 10 })).filter((entry) => entry.messageId === message.id)
          expect(row).toMatchObject({ claimed: true, attempts: 1, reason: 'claimed' })
        }
        await scene.write(tx, message.id)
        running -= 1
      },
    })
    await scene.settled()
    for (const id of ['m0', 'm1', 'm2', 'm3', 'm4', 'fresh']) expect(await scene.applied(id)).toBe(1)
    expect(await scene.inbox.listWaiting({ limit: 10 })).toEqual([])
    expect(scene.reported('waiting')).toEqual([])
  })

  test('I9: an eager consumer does not call its handler for a duplicate', async () => {
    let calls = 0
    await scene.publish({ id: 'm' })
    await scene.consume({
      eager: true,
      handle: () => {
        calls += 1
      },
    })
    await scene.settled()
    await scene.publish({ id: 'm' })
    await scene.settled()
    expect(calls).toBe(1)
    expect(scene.reported('duplicate').length).toBe(1)
  })

  test('T7: events carry no body, no header and no key', async () => {
    const secret = 'canary-4711'
    await scene.publish(
      { id: 'a', payload: `{"card":"${secret}"}`, headers: { token: secret }, orderingKey: secret },
      { id: 'b', payload: secret, headers: { token: secret } },
      { id: 'c', payload: `{"card":"${secret}"}` },
      { id: '', payload: secret },
    )
    await scene.consume({
      attemptsMax: 2,
      orderBy: true,
      handle: async ({ message }) => {
        if (message.id === 'c') throw new Error(`failed for ${secret}`)
        expect(message.body).toBeDefined()
      },
    })
    await eventually('all are settled', async () => (await scene.inbox.listQuarantine({ limit: 10 })).length === 3)
    expect(scene.events.length).toBeGreaterThan(5)
    expect(JSON.stringify(scene.events)).not.toContain(secret)
  })

  test('R31: a listener that throws changes nothing', async () => {
    const [id] = await scene.publish({})
    await scene.consume({
      onEvent: () => {
        throw new Error('listener')
      },
    })
    await scene.settled()
    expect(await scene.applied(id ?? '')).toBe(1)
  })

  test('R05: once.transaction inside a handler is refused, because it would commit on its own', async () => {
    expect(name).toBeTypeOf('string')
    const { createOnce } = await import('../../../src/index.ts')
    const once = createOnce({ store: scene.opened.store })
    await scene.publish({ id: 'm' })
    await scene.consume({
      attemptsMax: 1,
      handle: () => once.transaction({ scope: 's', key: 'k', payload: null }, () => 1),
    })
    await scene.settled()
    expect(await scene.inbox.listQuarantine({ limit: 1 })).toMatchObject([{ reason: 'exhausted' }])
    expect((await scene.inbox.listQuarantine({ limit: 1 }))[0]?.lastError).toContain('NESTED_OPERATION')
  })
})
