/** Jobs obey the pause and the limit of their kind. The cases hold on every store. */
import { expect, onTestFinished, test, vi } from 'vitest'
import type { Store } from '../../../../src/contracts/store/store.ts'
import { identify } from '../../../../src/domain/operation/identity.ts'
import { ACT, CANCELLED, Gate, Shop } from '../cancel/cancel.cases.ts'

const MINUTE_MS = 60_000
const PAUSED = { code: 'OPERATION_IN_PROGRESS', message: expect.stringContaining('is paused') }

interface Place {
  readonly store: unknown
  advance(ms: number): unknown
  close(): Promise<unknown>
}

const failure = (status: number, headers = {}) => Object.assign(new Error('not now'), { status, headers })

export function limitCases(openPlace: () => Promise<Place>, isEncrypted = false): void {
  async function open() {
    const place = await openPlace()
    const store = place.store as Store<unknown>
    const shop = new Shop(store, isEncrypted)
    onTestFinished(async () => {
      await shop.once.close()
      await place.close()
    })
    const target = { kind: `order-${shop.name.key}` }
    return {
      place,
      shop,
      pause: () => shop.once.admin.pause(target, ACT),
      resume: () => shop.once.admin.resume(target, ACT),
      stored: () => store.jobs.find(identify(shop.name.scope, shop.name.key).id),
      jobs: (length: number) => Array.from({ length }, (_, n) => ({ ...shop.job, key: `${shop.job.key}-${n}` })),
    }
  }

  test('a worker drains beside a paused kind, and takes its job after the resume', async () => {
    const { shop, pause, resume } = await open()
    const kind = shop.define(() => shop.apply('ran'))
    await pause()
    await kind.start(shop.job)
    const worker = shop.once.worker({ kinds: [kind], pollMs: 10 })
    await worker.start()
    await worker.drain()
    expect(shop.done).toEqual([])
    await resume()
    await vi.waitFor(() => expect(shop.done).toEqual(['ran']), 20_000)
  })

  test('kind.run stores the job of a paused kind without running it, and still replays', async () => {
    const { shop, pause, resume, stored } = await open()
    const kind = shop.define(() => shop.apply('ran'))
    await pause()
    await expect(kind.run(shop.job)).rejects.toMatchObject(PAUSED)
    await expect(kind.run(shop.job)).rejects.toMatchObject(PAUSED)
    expect([shop.done, await stored()]).toMatchObject([[], { fence: 0n, failures: 0 }])
    const waiting = kind.run(shop.job, { whenInProgress: 'wait', waitMs: MINUTE_MS })
    await resume()
    expect(await waiting).toMatchObject({ value: 'ran', replayed: false })
    await pause()
    expect(await kind.run(shop.job)).toMatchObject({ value: 'ran', replayed: true })
  })

  test('a running job stores and starts no call in a pause, even if it catches the error, and has not failed', async () => {
    const { shop, pause, resume, stored } = await open()
    let request = 'wrong amount'
    const kind = shop.define(
      async (op) => {
        if (request === 'wrong amount') await pause()
        await op.effect('charge', { request, delivery: 'at-most-once', call: (of) => shop.apply(of) }).catch(() => {})
      },
      { failuresMax: 1, claimsMax: 1 },
    )
    await expect(kind.run(shop.job)).rejects.toMatchObject(PAUSED)
    expect([await shop.steps(), await stored()]).toMatchObject([[], { failures: 0, claims: 0 }])
    request = 'right amount'
    await resume()
    await shop.work(kind)
    expect(shop.done).toEqual(['right amount'])
  })

  test.each(['keyed', 'at-least-once'] as const)('a pause stops the retry of a call that is %s', async (delivery) => {
    const { shop, pause, resume, stored } = await open()
    const call = async () => {
      if (shop.done.push('call') > 1) return 'charged'
      await pause()
      throw failure(503)
    }
    const kind = shop.define(shop.order(undefined, { delivery, call, patienceMs: MINUTE_MS }))
    await kind.start(shop.job)
    await shop.work(kind)
    expect([shop.done, await stored()]).toMatchObject([['call'], { failures: 0, dueInMs: 0 }])
    await resume()
    await shop.work(kind)
    expect(shop.done).toEqual(['call', 'call', 'ship'])
  })

  test('a throttled call that is cancelled in a pause is not sent after the resume', async () => {
    const { shop, pause, resume } = await open()
    const call = async () => {
      shop.apply('call')
      await pause()
      throw failure(429)
    }
    const kind = shop.define(shop.order(undefined, { call, patienceMs: MINUTE_MS }))
    await expect(kind.run(shop.job)).rejects.toMatchObject(PAUSED)
    await kind.cancel(shop.name)
    await resume()
    expect([await kind.run(shop.job), shop.done]).toMatchObject([CANCELLED, ['call']])
  })

  test('three workers keep one concurrency, and their drains wait for the rate', async () => {
    const { shop, jobs } = await open()
    const running = { now: 0, most: 0 }
    const kind = shop.define(
      async (op) => {
        running.now += 1
        running.most = Math.max(running.most, running.now)
        await shop.order()(op)
        running.now -= 1
      },
      { limit: { perSecond: 100, concurrency: 2 } },
    )
    await kind.startMany(jobs(10))
    await Promise.all([1, 2, 3].map(() => shop.work(kind)))
    // A drain gives up on places that other workers hold for seconds.
    await shop.work(kind)
    expect(shop.done).toHaveLength(20)
    expect(running.most).toBeLessThanOrEqual(2)
  })

  test('an erasure spares the running and waiting jobs of a limited kind, and gives it no extra turn', async () => {
    const { shop, place, jobs } = await open()
    const gate = new Gate()
    const kind = shop.define(
      shop.order(() => gate.pass()),
      { limit: { perSecond: 0.01, concurrency: 1 } },
    )
    const erase = () => shop.once.admin.erase({ scope: shop.name.scope }, ACT)
    await kind.startMany(jobs(2))
    const working = shop.work(kind)
    await gate.reached
    expect(await erase()).toMatchObject({ complete: false })
    gate.open()
    await working
    expect(await erase()).toMatchObject({ complete: false })
    await shop.work(kind)
    expect(shop.done).toEqual(['charge', 'ship'])
    await place.advance(2 * MINUTE_MS)
    await shop.work(kind)
    expect([shop.done.length, await erase()]).toMatchObject([4, { complete: true }])
  })

  test.each(['keyed', 'at-least-once'] as const)(
    'Retry-After of a call that is %s holds back its limited kind',
    async (delivery) => {
      const { shop, place, jobs } = await open()
      const call = () =>
        shop.done.push('call') > 1 ? 'charged' : Promise.reject(failure(429, { 'retry-after': '3000' }))
      const kind = shop.define((op) => op.effect('charge', { request: null, delivery, call }), {
        limit: { concurrency: 1 },
      })
      await kind.startMany(jobs(3))
      await shop.work(kind)
      expect(shop.done).toHaveLength(1)
      await place.advance(5 * MINUTE_MS)
      await shop.work(kind)
      expect(shop.done).toHaveLength(3)
    },
  )

  test('a backlog behind a limit lacks no worker until its turn passes, and hides no job that does', async () => {
    const { shop, place, jobs } = await open()
    const gate = new Gate()
    const kind = shop.define(() => gate.pass(), { limit: { perSecond: 0.01 } })
    const unserved = async () => {
      const { standstills } = await shop.once.admin.standstills({ of: 'operations', stillMs: 0 })
      return standstills.filter(({ state }) => state === 'no-worker').map(({ version }) => version)
    }
    await kind.startMany(jobs(3))
    await place.advance(10)
    await shop.define(() => {}, { version: 2 }).start(shop.job)
    const working = shop.work(kind)
    await gate.reached
    expect(await unserved()).toEqual([2])
    gate.open()
    await working
    expect(await unserved()).toEqual([2])
    await place.advance(2 * MINUTE_MS)
    expect(await unserved()).toEqual([1, 2])
  })

  test('a limit ends with the code that has set it', async () => {
    const { shop, jobs } = await open()
    const kind = shop.define(() => shop.apply('limited'), { limit: { perSecond: 0.01 } })
    await kind.startMany(jobs(3))
    await shop.work(kind)
    await shop.work(shop.define(() => shop.apply('free')))
    expect(shop.done).toEqual(['limited', 'free', 'free'])
  })
}
