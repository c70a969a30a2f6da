/** Jobs obey the pause and the limit of their kind. The cases hold on every store. */
import { once as emitted } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { Registry } from 'prom-client'
import { expect, onTestFinished, test, vi } from 'vitest'
import { prometheus } from '../../../../src/adapters/prometheus/index.ts'
import { signedPost, standardWebhooks } from '../../../../src/adapters/webhooks/index.ts'
import { backlogsOf } from '../../../../src/admin/inspection/overview.ts'
import type { Store } from '../../../../src/contracts/store/store.ts'
import { engineOf } from '../../../../src/domain/operation/engine.ts'
import { identify } from '../../../../src/domain/operation/identity.ts'
import type { KindHandler, KindLimit } from '../../../../src/index.ts'
import { passTime } from '../../../../tools/testing/pass-time.ts'
import { ACT, CANCELLED, Gate, Shop } from '../cancel/cancel.cases.ts'
import { workOn } from '../family/family.cases.ts'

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
      next: async ({ scope, key }: { scope: string; key: string }) =>
        (await shop.once.admin.timeline({ id: identify(scope, key).id })).next.map(({ text }) => text).join(),
      /** Whether the gauge has a due job. */
      alerts: async (countMax = 1_000) => {
        await place.advance(10)
        return Number((await backlogsOf(engineOf('test', shop.once), countMax))['operations.due']?.oldestMs) > 0
      },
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

  test('the jobs of other scopes pass a backlog whose jobs hang, however they were started, and no alarm is raised', async () => {
    const { shop, jobs, next, alerts } = await open()
    const { once } = shop
    let release = () => {}
    const hanging = new Promise<void>((resolve) => (release = resolve))
    const kind = shop.define(
      async (op) => {
        const [scope = ''] = op.scope
        if (scope === 'retried' && op.attempt === 1) throw failure(500)
        if (scope === 'signalled') await op.waitFor('go', { timeoutMs: 60 * MINUTE_MS })
        shop.apply(scope)
        if (scope === shop.job.scope) await hanging
      },
      { limit: { perScope: 2 }, backoff: { minMs: 1, maxMs: 1 } },
    )
    const of = (scope: string) => ({ ...shop.job, scope })
    await kind.startMany(jobs(40))
    await once.work({ pollMs: 20 })
    onTestFinished(release)
    await kind.start(of('new'))
    await kind.start(of('delayed'), { delayMs: 20 })
    await kind.start(of('latest'), { whenExists: 'latest' })
    await once.transaction(of('request'), () => kind.start(of('joined')))
    for (const scope of ['retried', 'signalled']) await kind.start(of(scope))
    await vi.waitUntil(
      async () => (await once.admin.show(of('signalled')))?.unfinished?.reason?.includes('waits'),
      20_000,
    )
    await kind.signal(of('signalled'), 'go', 1)
    const all = ['delayed', 'joined', 'latest', 'new', 'retried', 'shop', 'shop', 'signalled']
    await vi.waitFor(() => expect(shop.done.toSorted()).toEqual(all), 20_000)
    const held = [{ kind: kind.name, scope: '["shop"]', cause: 'per-scope', running: 2 }]
    const listed = () => once.admin.standstills({ of: 'operations', stillMs: 0 })
    await vi.waitFor(async () => expect(await listed()).toEqual({ standstills: [], unread: [], held }), 20_000)
    const texts = await Promise.all(jobs(3).map(next))
    expect([texts.join(), await alerts()]).toEqual([expect.stringContaining('limit.perScope allows: 2'), false])
  })

  test.for([
    [{ perScope: 5 }, ['open'], { scope: '["closed"]' }],
    [{ perScope: 5, retryAfterHolds: 'kind' }, [], {}],
    [{ concurrency: 5 }, [], {}],
  ] as const)(
    'with the limit %j, a Retry-After lets %j pass, and is listed with its cause',
    async ([limit, passed, whose]) => {
      const { shop, next, alerts } = await open()
      let isClosed = true
      const post = (scope: unknown) =>
        isClosed && scope === 'closed'
          ? Promise.reject(failure(503, { 'retry-after': '600' }))
          : shop.apply(String(scope))
      const kind = shop.define(
        (op) => op.effect('post', { request: op.scope[0], delivery: 'at-least-once', call: post }),
        { limit },
      )
      const first = { ...shop.job, scope: 'closed' }
      await kind.start(first)
      await shop.work(kind)
      isClosed = false
      await kind.startMany([
        { ...first, key: 'second-event' },
        { ...shop.job, scope: 'open' },
      ])
      await shop.work(kind)
      const { id } = identify(first.scope, first.key)
      const hold = {
        kind: kind.name,
        ...whose,
        cause: 'retry-after',
        id,
        call: 'post: HTTP 503',
        endsInMs: expect.any(Number),
      }
      expect([shop.done, (await shop.once.admin.standstills({ stillMs: 0 })).held]).toEqual([passed, [hold]])
      const isOfKind = !('scope' in whose)
      expect(await next({ ...first, key: 'second-event' })).toContain(
        `a Retry-After (post: HTTP 503) holds its ${isOfKind ? 'kind' : 'scope'}`,
      )
      expect(await alerts()).toBe(isOfKind)
      await passTime(shop.once, 20 * MINUTE_MS)
      await shop.work(kind)
      expect(shop.done.toSorted()).toEqual(['closed', 'closed', 'open'])
    },
  )

  test('the gauge sees a job that lacks a worker beyond the backlog of a held scope', async () => {
    const { shop, jobs, alerts } = await open()
    const call = () => Promise.reject(failure(429, { 'retry-after': '600' }))
    const kind = shop.define((op) => op.effect('post', { request: null, delivery: 'at-least-once', call }), {
      limit: { perScope: 1 },
    })
    await kind.startMany(jobs(6))
    await shop.work(kind)
    expect(await alerts(3)).toBe(false)
    await kind.start({ ...shop.job, scope: 'other' })
    expect([await alerts(3), await alerts()]).toEqual([true, true])
  })

  test('a run behind an older run of its key lacks no worker, and says so', async () => {
    const { shop, next, alerts } = await open()
    const gate = new Gate()
    const kind = shop.define(() => gate.pass())
    await kind.start(shop.job, { whenExists: 'latest' })
    expect([await next(shop.job), await alerts()]).toEqual([expect.stringContaining('waits for a worker'), true])
    const working = shop.work(kind)
    await gate.reached
    onTestFinished(() => gate.open())
    await kind.start({ ...shop.job, payload: 'newer' as never }, { whenExists: 'latest' })
    const runs = await shop.once.admin.unfinished({ states: ['processing'] })
    const id = String(runs.find(({ leaseLeftMs }) => leaseLeftMs === null)?.id)
    const texts = (await shop.once.admin.timeline({ id })).next.map(({ text }) => text)
    expect([texts.join(), await alerts()]).toEqual([expect.stringContaining('an older run of its key'), false])
    gate.open()
    await working
  })

  test.for([401, 403, 404, 407, 'no HTTP', 'no TLS', 'no answer'])(
    "a receiver's %s uses up no failures, and is not taken for our trouble",
    async (answer) => {
      const { shop, stored } = await open()
      const server = createServer((request, response) => {
        if (typeof answer === 'number') response.writeHead(answer).end()
        else if (answer === 'no HTTP') request.socket.end('nonsense\r\n\r\n')
      })
      await emitted(server.listen(0, '127.0.0.1'), 'listening')
      onTestFinished(() => server.close().closeAllConnections())
      const url = `${answer === 'no TLS' ? 'https' : 'http'}://127.0.0.1:${(server.address() as AddressInfo).port}`
      const post = signedPost(standardWebhooks({ secrets: `whsec_${btoa('the secret of this test')}` }), url, {})
      const timeoutMs = answer === 'no answer' ? 20 : undefined
      const kind = shop.define((op) => op.effect('post', { ...post, patienceMs: 0, timeoutMs }))
      const registry = new Registry()
      onTestFinished(prometheus(shop.once, registry, { readsDatabase: false }))
      await expect(kind.run(shop.job)).rejects.toThrow()
      expect(await stored()).toMatchObject({ state: 'processing', excused: { waitedMs: expect.any(Number) } })
      expect((await registry.metrics()).match(/\w+(?={.*at_receiver="true".*} 1$)/gm)).toEqual([
        'effectively_once_operations_total',
        'effectively_once_calls_total',
      ])
    },
  )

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
    const { shop, place, jobs, next, alerts } = await open()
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
    expect((await Promise.all(jobs(3).map(next))).join()).toContain('its turn under the limit')
    expect([await next(shop.job), await alerts()]).toEqual([expect.stringContaining('waits for a worker'), true])
    await place.advance(2 * MINUTE_MS)
    expect(await unserved()).toEqual([1, 2])
  })

  /** Two kinds with one limit, whose payload is their cost. */
  function sharing({ once }: Shop, limit: KindLimit<number>, handler: KindHandler<unknown, number, unknown>) {
    const options = { key: (tokens: number) => `job-${tokens}`, limit: { name: 'model', ...limit }, handler }
    return [once.define('free', options), once.define('paying', { ...options, headStartMs: 60 * MINUTE_MS })] as const
  }

  test('the cost of a job delays the next one of any kind, by a minute at most, and paying jobs go first', async () => {
    const { shop, place } = await open()
    const limit = { perSecond: 1_000, concurrency: 1, costPerMinute: 1_000, cost: (tokens: number) => tokens }
    const [free, paying] = sharing(shop, limit, (_op, tokens) => shop.apply(String(tokens)))
    await free.add(1)
    await paying.add(1e15)
    await place.advance(10)
    await paying.add(1_000)
    const worked = async () => {
      await workOn(shop, free, paying)
      expect(await shop.once.admin.standstills({ of: 'operations', stillMs: 0 })).toEqual({
        standstills: [],
        unread: [],
      })
      await place.advance(1.1 * MINUTE_MS)
      return shop.done.splice(0)
    }
    expect([await worked(), await worked(), await worked()]).toEqual([[String(1e15)], ['1000'], ['1']])
  })

  test('a cancelled job pays no cost, and a job whose cost fails after a deploy runs with a warning', async () => {
    const { shop } = await open()
    const handler: KindHandler<unknown, number, unknown> = (op, tokens) => {
      op.onRejected('refund', () => shop.apply('refund'))
      shop.apply(String(tokens))
    }
    const options = { key: (tokens: number) => `job-${tokens}`, whenCancelled: 'compensate', handler } as const
    const before = shop.once.define('free', options)
    for (const tokens of [-1, -2, 1_000]) await before.add(tokens)
    await before.cancel('job-1000')
    const kind = shop.once.define('free', {
      ...options,
      limit: { perSecond: 1_000, costPerMinute: 1, cost: (tokens) => tokens },
    })
    await workOn(shop, kind)
    await kind.add(0)
    await workOn(shop, kind)
    expect(shop.done.toSorted()).toEqual(['-1', '-2', '0', 'refund'])
    expect(shop.warnings).toMatchObject([{ code: 'cost-failed', message: expect.stringContaining('got -') }])
  })

  test.for([
    ['model', [], ['free', 'paying']],
    ['fallback-model', [], ['free', 'paying']],
    ['fallback', ['2'], []],
    ['fallback:7', ['2'], []],
  ] as const)(
    'after a Retry-After for the call %s, the jobs %j of another kind run, and %j are held',
    async ([name, done, held]) => {
      const { shop, next, alerts } = await open()
      const call = (tokens: number) =>
        tokens === 1 ? Promise.reject(failure(429, { 'retry-after': '600' })) : shop.apply(String(tokens))
      const limit = { concurrency: 5, otherCalls: ['fallback'] }
      const [free, paying] = sharing(shop, limit, (op, request) =>
        op.effect(name, { request, delivery: 'at-least-once', call }),
      )
      await free.add(1)
      await workOn(shop, free)
      await paying.add(2)
      await workOn(shop, paying)
      const listed = await shop.once.admin.standstills({ of: 'operations', stillMs: 0 })
      expect([shop.done, (listed.held ?? []).map(({ kind }) => kind).sort()]).toEqual([done, held])
      expect(listed.standstills.map(({ state }) => state)).not.toContain('no-worker')
      expect(await alerts()).toBe(held.length > 0)
      if (held.length > 0)
        expect(await next(paying.job(2) as never)).toContain(`a Retry-After (${name}: HTTP 429) holds`)
      await passTime(shop.once, 6 * MINUTE_MS)
      await workOn(shop, paying)
      expect(shop.done).toEqual(['2'])
    },
  )

  test('a kind without a worker is listed, although another kind uses their limit', async () => {
    const { shop, place } = await open()
    const [free, paying] = sharing(shop, { perSecond: 0.01 }, () => {})
    for (const tokens of [1, 2]) await free.add(tokens)
    await paying.add(3)
    await place.advance(10)
    await workOn(shop, free)
    const { standstills } = await shop.once.admin.standstills({ of: 'operations', stillMs: 0 })
    expect(standstills).toMatchObject([{ state: 'no-worker', name: 'paying' }])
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
