/** Further reasons for which `explore` gives no pass, beside those of ./no-pass.heavy.test.ts. */
import { randomInt } from 'node:crypto'
import { createTransport } from 'nodemailer'
import { expect, onTestFinished, test, vi } from 'vitest'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { createOnce } from '../../../src/index.ts'
import { explore } from '../../../tools/explore/explore.ts'
import { memory } from '../../../tools/memory/store/index.ts'
import type { FakeProvider } from '../../../tools/testing/provider/index.ts'
import { migratedPglite } from '../../support/migrated-pglite.ts'
import { booked, CHARGING, failureOf, money, type Op, type Options, ofHandler, openShop, write } from './shop.ts'

// An exploration is many runs.
vi.setConfig({ testTimeout: 1_200_000 })

test('a provider that no call has reached', async () => {
  expect((await failureOf(ofHandler(async () => null))).problem).toContain('No call has reached')
})

test('a client that waits for the greeting of an SMTP server', async () => {
  const overSmtp = ofHandler((op, url) =>
    op.effect('send', {
      request: { from: 'shop@example.com', to: 'user@example.com' },
      delivery: 'at-least-once',
      call: (mail) => createTransport(url.replace('http:', 'smtp:')).sendMail(mail),
    }),
  )
  expect((await failureOf(overSmtp)).problem).toContain('SMTP and other protocols cannot be explored')
})

test.for<[string, () => boolean]>([
  [
    'a variable that outlives the application',
    (
      (runs) => () =>
        runs++ % 2 === 0
    )(0),
  ],
  ['a random number', () => randomInt(2) === 0],
])('a run that depends on %s', async ([, isFirstWay]) => {
  const handler = async (op: Op, url: string) => {
    await write(op, (await op.memo('way', isFirstWay)) ? 'left' : 'right', 'select')
    for (const name of ['a', 'b', 'c', 'd', 'e', 'f']) await money(op, name, `${url}/charges`)
  }
  const check: Options['check'] = ({ listed }) => listed.map((job) => job.accept())
  const options = { ...ofHandler(handler), check }
  expect((await failureOf(options)).problem).toMatch(
    /not repeatable: with the same faults, it came to "(left|right)" instead of/,
  )
})

test('an event that is never possible, a start that starts nothing, and a schedule of other code', async () => {
  expect((await failureOf({ ...CHARGING, possible: { dispute: () => false } })).problem).toContain(
    '"dispute" was never tried',
  )
  expect((await failureOf({ ...CHARGING, start: () => {} })).problem).toContain('`start` has run no job')
  expect((await failureOf({ ...CHARGING, only: '70 crash' })).problem).toContain('does not occur with this code')
})

test('an event that the application never accepts, while a final 409 at some moments is an answer', async () => {
  const refused = { ...CHARGING, expected: { paid: () => new Response(null, { status: 401 }) } }
  expect((await failureOf(refused)).problem).toContain('"paid" was never tried')
  const possible = {
    cancel: (_app: unknown, provider: FakeProvider) => new Response(null, { status: provider.count() > 0 ? 409 : 200 }),
  }
  expect((await explore({ ...CHARGING, possible })).failures).toEqual([])
})

test('an event that keeps failing, and a check that returns false', async () => {
  const failure = await failureOf({ ...CHARGING, expected: { paid: () => new Response(null, { status: 500 }) } })
  expect(failure.problem).toBe('"paid" still fails after 8 tries: status 500')
  expect(failure.story.at(-1)).toBe('paid: fails with status 500 (8 times)')
  expect((await failureOf({ ...CHARGING, check: () => false })).problem).toContain(
    'The check fails: it has returned false',
  )
})

test('an event that fails while the last job runs is sent again', async () => {
  const tries = new WeakMap<object, number>()
  const checked: number[] = []
  await explore({
    ...CHARGING,
    possible: {
      flaky(_app, provider) {
        tries.set(provider, (tries.get(provider) ?? 0) + 1)
        return new Response(null, { status: tries.get(provider) === 1 ? 500 : 200 })
      },
    },
    check: ({ provider, faults }) => void (faults.includes('flaky') && checked.push(tries.get(provider) ?? 0)),
  })
  expect(new Set(checked)).toEqual(new Set([2]))
})

test('a job that no worker takes, and one that never ends', async () => {
  const app: typeof CHARGING.app = (given) => ({ ...CHARGING.app(given), kinds: [] })
  const untaken = {
    ...booked(),
    app: (given) => ({ ...openShop(given.pool, ''), kinds: CHARGING.app(given).kinds }),
  } as Options
  expect((await failureOf(untaken)).problem).toContain(
    'The job book never ends. It is due, but `app` does not define its version 1, or leaves it out of `kinds`',
  )
  expect((await failureOf({ ...CHARGING, app })).problem).toContain('The job job never ends')
  const failing = ofHandler(() => Promise.reject(new Error('no rate')), { failuresMax: 1_000 })
  expect((await failureOf(failing)).problem).toBe('The job job never ends. The last error of a handler was: no rate')
})

test('a statement on the pool inside a step is named, because it would wait for ever', async () => {
  const waits = ofHandler((op, _url, pool) =>
    op.transaction('hold', ({ tx }) => tx.query('select').then(async () => void (await pool.query('select')))),
  )
  expect((await failureOf(waits)).problem).toContain('A statement waits for the open transaction')
})

test('an application that cannot be explored is refused by name', async () => {
  const refusalOf = (app: (given: Parameters<Options['app']>[0]) => unknown) =>
    explore({ ...booked(), app } as Options).catch((error: Error) => `${error.name}: ${error.message}`)
  expect(await refusalOf(() => ({ once: createOnce({ store: memory() }) }))).toMatch(/^TypeError: .*MongoDB.*"memory"/)
  expect(await refusalOf(() => undefined)).toMatch(/^TypeError: explore app must return { once }/)

  let kept: unknown
  expect(await refusalOf(({ pool }) => (kept ??= openShop(pool, '')))).toContain('must call createOnce each time')
  const started = async ({ pool }: Parameters<Options['app']>[0]) => {
    const shop = openShop(pool, '')
    await shop.once.migrate()
    await shop.once.worker({ kinds: shop.kinds }).start()
    return shop
  }
  expect(await refusalOf(started)).toContain('must not start its worker')

  const own = migratedPglite()
  onTestFinished(() => own.end())
  await own.query('select')
  const elsewhere = () => ({ once: createOnce({ store: postgres(own) }) })
  expect(await refusalOf(elsewhere)).toContain('must create its store on the `pool` that it gets')
})
