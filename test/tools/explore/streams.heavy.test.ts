/** `explore` with calls that stream, the output of jobs, streamed routes and `attemptsMax`. */
import { once as happens } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import express from 'express'
import { Hono } from 'hono'
import type pg from 'pg'
import { expect, test, vi } from 'vitest'
import * as onExpress from '../../../src/adapters/frameworks/express/index.ts'
import * as onHono from '../../../src/adapters/frameworks/hono/index.ts'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { createOnce, EffectRefused, type LiveOnce, outside } from '../../../src/index.ts'
import { explore } from '../../../tools/explore/explore.ts'
import type { ExploredEnd, Visit } from '../../../tools/explore/options.ts'
import { firstInCi, sized } from '../../support/sized.ts'
import { failureOf, type Op, type Options, ofHandler, TABLES, write } from './shop.ts'

// An exploration is many runs.
vi.setConfig({ testTimeout: 1_200_000 })

type End = ExploredEnd<unknown, unknown>
type Once = LiveOnce<pg.PoolClient>

const isRelease = sized(false, false, true)
/** Its first half comes twice, which is no mistake. */
const TEXT = 'to be to be '
const BROKEN = '3 break stream'
const MODEL = { request: null, delivery: 'at-least-once' } as const

async function model() {
  const server = createServer((_request, response) =>
    response.writeHead(200, { 'content-type': 'text/plain' }).end(TEXT),
  )
  await happens(server.listen(0, '127.0.0.1'), 'listening')
  return { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, stop: () => server.close() }
}

async function ask(url: string, take: (letter: string) => unknown, signal: AbortSignal | null = null) {
  const response = await fetch(url, { method: 'POST', signal })
  if (!response.ok) return response
  for await (const bytes of response.body ?? []) for (const letter of Buffer.from(bytes).toString()) await take(letter)
  return null
}

const answer = (op: Op, name: string, url: string, more: { attemptsMax?: number } = {}) =>
  op.effect(name, { ...MODEL, ...more, call: (_, { signal }) => ask(url, (letter) => op.emit(letter), signal) })

const streaming = (...given: Parameters<typeof ofHandler>) =>
  ({ ...ofHandler(...given), provider: model }) as unknown as Options

function hasTextOnce({ outputs, faults }: End): void {
  expect(outputs.map(({ kind, values }) => [kind, values.join('')])).toEqual(
    faults.includes('decline') ? [] : [['job', TEXT]],
  )
}

test('a job that falls back leaves each value once under every fault, and the result names its repeated call', async () => {
  const faults = new Set<string>()
  const handler = (op: Op, url: string) =>
    answer(op, 'first', url, { attemptsMax: 2 }).catch((error: unknown) => {
      if (!(error instanceof EffectRefused && error.isGivenUp)) throw error
      return answer(op, 'second', url)
    })
  const { repeated, leftOut } = await explore({
    ...streaming(handler),
    faultsMax: isRelease ? 2 : 1,
    check(end) {
      faults.add(end.faults.join())
      hasTextOnce(end)
    },
  })
  const pairs = isRelease ? ['throttle always,break stream', 'throttle always,crash'] : []
  expect([...faults]).toEqual(expect.arrayContaining(['break stream', 'throttle always', 'crash', ...pairs]))
  expect(repeated).toEqual(isRelease ? ['first', 'second'] : ['first'])
  expect(leftOut.join()).toContain('a race inside transactions')
})

const DOUBLING: Record<string, Parameters<typeof ofHandler>[0]> = {
  'a retry inside `call`'(op, url) {
    const call = () => ask(url, (letter) => op.emit(letter))
    return op.effect('first', { ...MODEL, call: () => call().catch(call) })
  },
  async 'a `call` that hides the break from its step'(op, url) {
    const call = () => ask(url, (letter) => op.emit(letter)).catch(() => 'broken')
    if ((await op.effect('first', { ...MODEL, call })) === 'broken') await answer(op, 'second', url)
  },
}

test.for(firstInCi(1, Object.entries(DOUBLING)))('a follower has values twice after %s', async ([, handler]) => {
  const { problem, story, place } = await failureOf({ ...streaming(handler), only: BROKEN })
  expect(problem).toContain('A follower ends with the first values of "first" twice')
  expect(story).toContain('! the stream of "first" breaks halfway')
  expect(place).toContain('streams.heavy.test.ts')
})

/** Options for a route, whose order takes a seat. */
function routed(open: (once: Once, url: string, pool: pg.Pool) => object, more: object = {}): Options {
  return {
    tables: TABLES,
    app({ pool, provider }: { pool: pg.Pool; provider?: { url: string } }) {
      const once = createOnce<pg.PoolClient>({ store: postgres(pool) })
      return { once, web: open(once, provider?.url ?? '', pool) }
    },
    start: ({ web }: { web: object }, _: unknown, { post }: Visit) => post(web, '/'),
    check: async ({ query, faults }: End) =>
      (await query(`select from seats where state = 'sold'`)).length === Number(!faults.includes('decline')),
    faultsMax: 1,
    ...more,
  } as unknown as Options
}

async function answerAndSell(op: Op, url: string, take: (letter: string) => unknown) {
  await op.effect('model', { ...MODEL, call: (_, { signal }) => ask(url, take, signal) })
  await write(op, 'sell', `insert into seats values ('sold')`)
}

const STREAMED = { scope: () => 'shop', mode: 'run' } as const
const ROUTES: Record<string, Parameters<typeof routed>[0]> = {
  Hono: (once, url) =>
    new Hono().post('/', onHono.idempotency(once, STREAMED), (c) =>
      onHono.streamText(c, (stream) => answerAndSell(onHono.onceOf(once, c).op, url, (letter) => stream.write(letter))),
    ),
  Express: (once, url) =>
    express().post('/', express.json(), onExpress.idempotency(once, STREAMED), async (req, res) => {
      await answerAndSell(onExpress.onceOf(once, req).op, url, (letter) => res.write(letter))
      res.end()
    }),
}

test.for(firstInCi(1, Object.entries(ROUTES)))(
  'a streamed route of %s is sent again after a cut, and passes',
  async ([, open]) => {
    let last = ''
    async function start({ web }: { web: object }, _: unknown, { post }: Visit) {
      const response = await post(web, '/')
      last = `${response.headers.get('idempotent-replayed')}: ${await response.clone().text()}`
      return response
    }
    const options = routed(open, { provider: model, strict: isRelease })
    const { repeated } = await explore(options)
    expect(repeated).toEqual(['model'])
    await explore({ ...options, start, only: '3 break stream' } as unknown as Options)
    expect(last).toBe(`true: ${TEXT}`)
  },
)

const defineSale = (once: Once) =>
  once.define('sell', {
    key: (id: string) => id,
    handler: (op: Op) => write(op, 'sell', `update seats set state = 'sold'`),
  })

const addOrder = ({ web }: { web: ReturnType<typeof defineSale> }) => web.add('order-7')

const adding = (how: (add: () => Promise<unknown>) => unknown) =>
  routed((once) => {
    const sale = defineSale(once)
    return new Hono().post('/', onHono.idempotency(once, { scope: () => 'shop' }), async (c) => {
      await onHono.onceOf(once, c).tx.query(`insert into seats values ('held')`)
      how(() => sale.add('order-7'))
      return c.body(null, 202)
    })
  })

test('a job that is added outside the transaction and not awaited is lost in a crash', async () => {
  const { problem, story } = await failureOf({ ...adding((add) => void outside(add)), strict: false })
  expect([problem, story]).toEqual([
    expect.stringContaining('The check fails'),
    expect.arrayContaining(['! the process crashes']),
  ])
})

test('an event that is always refused is reported with the body of its response', async () => {
  const paid = () => Response.json({ code: 'NO_EVENT_ID' }, { status: 400 })
  const options = routed(defineSale, { start: addOrder })
  const { problem } = await failureOf({ ...options, expected: { paid }, check() {}, strict: false })
  expect(problem).toBe('"paid" was never tried: it has always been refused, as with status 400 {"code":"NO_EVENT_ID"}')
})

if (isRelease) {
  test('a job that is not awaited, and joins the transaction, passes', async () => {
    await explore(adding((add) => void add()))
  })

  test('a route without a guard loses a job that it adds after its response', async () => {
    const open = (isAwaited: boolean) =>
      routed((once, _url, pool) => {
        const sale = defineSale(once)
        return express().post('/', async (_req, res) => {
          await pool.query(`insert into seats select 'held' where not exists (select from seats)`)
          if (!isAwaited) res.sendStatus(202)
          await sale.add('order-7')
          if (isAwaited) res.sendStatus(202)
        })
      })
    await explore(open(true))
    expect((await failureOf(open(false))).story).toContain('! the process crashes')
  })

  test('a call that is given up and not caught is parked, which passes', async () => {
    const { leftOut } = await explore(streaming((op, url) => answer(op, 'first', url, { attemptsMax: 2 })))
    expect(leftOut.join()).toContain('has throttled every attempt')
  })

  test('children that are due at the same instant run in the same order in each schedule', async () => {
    const open = (once: Once) => {
      const part = once.define('part', {
        handler: (op: Op, text: string) => write(op, text.trim(), 'delete from seats'),
      })
      // Their rows lie on several pages.
      const texts = ['a', 'b', 'c', 'd', 'e'].map((name, at) => name.padEnd(1_500 - at * 300))
      const handler = async (op: Op) => void (await op.startChildren('parts', part, texts, { mayStay: true }))
      return once.define('whole', { key: (id: string) => id, handler })
    }
    await explore(routed(open, { start: addOrder, check() {} }))
  })

  test('a mistake in a fallback is found', async () => {
    const handler = (op: Op, url: string) =>
      answer(op, 'first', url, { attemptsMax: 2 }).catch((error: unknown) => {
        throw error instanceof EffectRefused && error.isGivenUp ? new Error('a mistake') : error
      })
    expect((await failureOf(streaming(handler))).story).toContain('! "first" is throttled in every attempt')
  })

  test('the output of an encrypted kind is read', async () => {
    const encryption = { current: 'one', keys: { one: Buffer.alloc(32, 1) } }
    await explore({
      ...streaming((op, url) => answer(op, 'first', url), { encryption }),
      check: hasTextOnce,
      only: BROKEN,
    })
  })
}
