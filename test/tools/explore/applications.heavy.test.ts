/** The clients, libraries and options that applications bring to `explore`, and the globals that it borrows. */
import { request } from 'node:http'
import { Server, Socket } from 'node:net'
import { json } from 'node:stream/consumers'
import { expect, onTestFinished, test, vi } from 'vitest'
import { explore } from '../../../tools/explore/explore.ts'
import { fakeProvider } from '../../../tools/testing/provider/index.ts'
import { sized } from '../../support/sized.ts'
import { CHARGING, chargedOnce, failureOf, money, type Options, ofHandler, write } from './shop.ts'

// An exploration is many runs.
vi.setConfig({ testTimeout: 1_200_000 })

test('the application, its database and its provider have the same clock, which jumps', async () => {
  const DAYS_MS = 40 * 86_400_000
  const options = ofHandler(async (op, url) => {
    const sinceMs = await op.memo('since', () => Date.now())
    await op.sleep('trial', DAYS_MS)
    await money(op, 'charge', `${url}/charges`)
    await write(
      op,
      'note',
      `insert into seats values (concat(${sinceMs}, ',', ${+new Date()}, ',', extract(epoch from now()) * 1000))`,
    )
  })
  await explore({
    ...options,
    only: 'no fault',
    async check({ query, provider }) {
      const [since = 0, ...later] = ((await query('select state from seats'))[0].state as string).split(',').map(Number)
      const days = [...later, provider.effects()[0]?.at ?? 0].map((ms) => Math.round((ms - since) / 86_400_000))
      expect(days).toEqual([40, 40, 40])
    },
  })
})

const globals = () =>
  [globalThis, Date, performance, Math, AbortSignal, console, Socket.prototype, Server.prototype].map((holder) => {
    const names = ['Date', 'now', 'random', 'timeout', 'error', 'connect', 'write', 'listen', 'fetch']
    const timers = ['setTimeout', 'setInterval', 'clearTimeout', 'clearInterval']
    return [...names, ...timers].map((name) => Object.getOwnPropertyDescriptor(holder, name))
  })

test('it runs under the fake timers of a test, and leaves them in place', async () => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'setInterval', 'clearInterval', 'setImmediate', 'Date'] })
  onTestFinished(() => void vi.useRealTimers())
  const before = globals()
  await explore({ ...CHARGING, check: chargedOnce } as unknown as Options)
  expect(globals()).toEqual(before)
})

if (sized(false, false, true)) {
  test('it restores every global after a pass, a failure, an error and an abort, also if they run at once', async () => {
    const before = globals()
    const stop = new AbortController()
    const providers: string[] = []
    const provider = () => fakeProvider().then((one) => (providers.push(one.url), one))
    const ends = await Promise.allSettled([
      explore({ ...CHARGING, provider, only: 'no fault' }),
      explore({ ...CHARGING, provider, only: 'no fault', check: () => false }),
      explore({ ...CHARGING, provider, tables: 'create nonsense' }),
      explore({ ...CHARGING, provider, signal: stop.signal, check: () => stop.abort(new RangeError()) }),
    ])
    expect(ends.map((end) => (end.status === 'rejected' ? end.reason.name : 'passed'))).toEqual([
      'passed',
      'ExploreFailed',
      'error',
      'RangeError',
    ])
    expect(globals()).toEqual(before)
    for (const url of providers) await expect(fetch(url)).rejects.toThrow('fetch failed')
  })

  test.for([true, false])('a call through node:http gets every fault; with its key: %s', async (sendsKey) => {
    const call = (url: string, key: string) =>
      new Promise((fulfil, reject) => {
        const sent = request(
          url,
          { method: 'POST', headers: sendsKey ? { 'idempotency-key': key } : {} },
          (response) => {
            const { statusCode: status, headers } = response
            const end = (body: unknown) =>
              status === 200 ? fulfil(body) : reject(Object.assign(new Error(), { status, headers }))
            json(response).then(end, reject)
          },
        )
        sent.on('error', reject).end('{"amount":4200}')
      })
    const options = ofHandler((op, url) =>
      op.effect('charge', {
        request: null,
        delivery: 'keyed',
        provider: 'stripeV1',
        call: (_request, { idempotencyKey }) => call(url, idempotencyKey),
      }),
    )
    const faults = new Set<string>()
    const check: Options['check'] = (end) => faults.add(end.faults.join()) && chargedOnce(end)
    if (sendsKey) await explore({ ...options, check } as unknown as Options)
    else
      expect((await failureOf({ ...options, check })).story.join()).toContain('"charge" is sent again, without a key')
    expect([...faults].sort()).toEqual(
      expect.arrayContaining(['', 'crash', 'decline', 'lose', 'reset', 'throttle', 'time out']),
    )
  })
}
