/**
 * A handler that takes too long, and a consumer that is stopped.
 */
import { afterEach, beforeEach, describe, expect, test } from 'vitest'
import { eventually } from '../../support/eventually.ts'
import { openScene, type Scene, STORES } from '../../support/scenes/inbox.ts'

describe.each(Object.entries(STORES))('ends of a consumer on %s', (name, harness) => {
  let scene: Scene
  beforeEach(async () => {
    scene = await openScene(harness)
  })
  afterEach(() => scene.close())

  test('R34: a handler that takes too long is cut off, counted and tried again', async () => {
    let runs = 0
    let aborted = false
    await scene.publish({ id: 'm' })
    await scene.consume({
      handlerTimeoutMs: 200,
      handle: async ({ tx, message, signal }) => {
        runs += 1
        await scene.write(tx, message.id)
        if (runs > 1) return
        await new Promise<void>((resolve) => signal.addEventListener('abort', () => resolve()))
        aborted = true
      },
    })
    await eventually('it is applied', async () => (await scene.applied('m')) === 1)
    await eventually('the first run was reported', () => aborted)
    expect(scene.reported('waiting')).toMatchObject([{ reason: 'failed', attempt: 1, errorName: 'TOO_BUSY' }])
    expect(runs).toBe(2)
  })

  test('I9: the handle of a handler that was cut off is dead', async () => {
    let late: Promise<unknown> | undefined
    let runs = 0
    await scene.publish({ id: 'm' })
    await scene.consume({
      handlerTimeoutMs: 100,
      handle: async ({ tx, message, signal }) => {
        runs += 1
        await scene.write(tx, message.id)
        if (runs > 1) return
        await new Promise<void>((resolve) => signal.addEventListener('abort', () => resolve()))
        late = Promise.resolve()
          .then(() => scene.write(tx, 'late'))
          .catch((error: unknown) => error)
        await late
      },
    })
    await eventually('it is applied', async () => (await scene.applied('m')) === 1)
    expect(String(await late)).toContain('NOT_A_TRANSACTION')
    expect(await scene.applied('late')).toBe(0)
  })

  test('R31: stopping waits for running handlers and no longer, and hands everything else back', async () => {
    const { promise: gate, resolve: release } = Promise.withResolvers<void>()
    const ids = await scene.publish(...Array.from({ length: 5 }, () => ({})))
    const consumer = await scene.consume({
      concurrency: 1,
      prefetch: 5,
      stopTimeoutMs: 3_600_000,
      handle: async ({ tx, message }) => {
        await scene.write(tx, message.id)
        await gate
      },
    })
    await eventually('one runs', () => consumer.health().running === 1)
    const stopping = consumer.stop()
    release()
    await stopping
    expect(consumer.health()).toMatchObject({ state: 'stopped', running: 0, queued: 0 })
    expect(scene.queue.length).toBe(4)
    expect(await scene.applied(ids[0] ?? '')).toBe(1)
    await scene.consume()
    await scene.settled()
    for (const id of ids) expect(await scene.applied(id)).toBe(1)
  })

  test('R31, I15: a message that stop aborts loses no attempt and comes again', async () => {
    await scene.publish({ id: 'waits' })
    const failing = await scene.consume({
      handle: () => Promise.reject(new Error('no')),
      backoff: { minMs: 1, maxMs: 1 },
      attemptsMax: 1_000,
      pollMs: 60_000,
    })
    await scene.settled()
    await failing.stop()
    // A first look for due messages that comes late tries it again.
    const attempts = (await scene.inbox.listWaiting({ limit: 1 }))[0]?.attempts
    expect(attempts).toBeGreaterThan(0)
    await scene.publish({ id: 'fresh' })
    const hanging = await scene.consume({ handle: () => new Promise(() => {}), stopTimeoutMs: 0 })
    await eventually('both run', () => hanging.health().running === 2)
    await hanging.stop()
    expect(await scene.inbox.listWaiting({ limit: 10 })).toMatchObject([
      { messageId: 'waits', attempts, claimed: false },
    ])
    expect(scene.queue.length).toBe(1)
    const consumer = await scene.consume()
    await consumer.drain()
    expect([await scene.applied('waits'), await scene.applied('fresh')]).toEqual([1, 1])
  })

  test('R31: a consumer that is stopped while it starts keeps no message', async () => {
    const source = scene.broker.source('orders')
    const { promise: late, resolve: subscribed } = Promise.withResolvers<void>()
    let asked = false
    const stopped = scene.make({
      source: {
        name: source.name,
        async subscribe(options, signal) {
          const subscription = await source.subscribe(options, signal)
          asked = true
          await late
          return subscription
        },
      },
    })
    const starting = stopped.start()
    await eventually('it subscribes', () => asked)
    await stopped.stop()
    subscribed()
    await starting
    expect(stopped.health().state).toBe('stopped')
    const ids = await scene.publish({}, {}, {})
    await scene.consume()
    await scene.settled()
    for (const id of ids) expect(await scene.applied(id)).toBe(1)
  })

  test('R31: stop may be repeated, and start may not', async () => {
    const consumer = scene.make()
    await consumer.stop()
    await expect(consumer.start()).rejects.toThrow(TypeError)
    const started = await scene.consume()
    await expect(started.start()).rejects.toThrow(TypeError)
    await Promise.all([started.stop(), started.stop()])
    expect(started.health().state).toBe('stopped')
    expect(scene.reported('state').map((event) => event.state)).toEqual(['starting', 'running', 'stopping', 'stopped'])
  })
})
