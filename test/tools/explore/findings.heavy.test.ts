/** What `explore` judges by itself, and the line to which it leads. No `check` here looks for the mistake. */
import { readFileSync } from 'node:fs'
import { expect, test, vi } from 'vitest'
import { rejected } from '../../../src/index.ts'
import { explore } from '../../../tools/explore/explore.ts'
import type { LiveExploredEnd } from '../../../tools/explore/options.ts'
import { fakeProvider } from '../../../tools/testing/provider/index.ts'
import { failureOf, money, type Op, ORDER, ofHandler, post, write } from './shop.ts'

// An exploration is many runs.
vi.setConfig({ testTimeout: 1_200_000 })

const strictly = (...given: Parameters<typeof ofHandler>) => ({ ...ofHandler(...given), strict: true })

function lineAt(place = ''): string | undefined {
  const [file = '', line] = place.split(':')
  return readFileSync(file, 'utf8').split('\n')[Number(line) - 1]
}

const charge = (op: Op, url: string, request: unknown = null) =>
  op.effect('charge', { request, delivery: 'keyed', call: (_, { idempotencyKey }) => post(url, idempotencyKey) })

const searching = async (op: Op, url: string) => {
  await fetch(`${url}/search`, { method: 'POST' }).catch(() => {})
  await write(op, 'sell', `insert into seats values ('sold')`)
}

test.for<[string, Parameters<typeof ofHandler>[0], string, string]>([
  ['a call outside of an effect', searching, 'carried out POST /search twice', '/search'],
  [
    'a request with the time',
    (op, url) => charge(op, url, { order: { id: 7, sentAt: Date.now() } }),
    '"charge" has another request.order.sentAt in',
    "op.effect('charge'",
  ],
  [
    'a write through the pool at the start of a step',
    async (op, url, pool) => {
      await op.transaction('sell', async () => void (await pool.query('insert into tickets default values')))
      await charge(op, url)
    },
    '"insert into tickets default values" has changed rows twice',
    'pool.query',
  ],
  [
    'a write through the pool after one through tx',
    (op, _url, pool) =>
      op.transaction('sell', async ({ tx }) => {
        await tx.query('select')
        await pool.query('select from seats')
      }),
    'one at a time: "select from seats"',
    'select from seats',
  ],
])('it names %s, and its line', async ([, handler, problem, line]) => {
  const failure = await failureOf(strictly(handler))
  expect([failure.problem, lineAt(failure.place)]).toEqual([problem, line].map((text) => expect.stringContaining(text)))
  expect(failure.message.startsWith(`${failure.place}: `)).toBe(true)
})

test('a key that is sent to a provider without keys', async () => {
  const failure = await failureOf({
    ...strictly((op, url) => charge(op, url)),
    provider: () => fakeProvider({ keys: 'none' }),
  })
  expect(failure.problem).toContain('The provider has carried out "charge" twice')
})

test('without `strict` a finding is only in the result, and with it `check` can accept one', async () => {
  const { findings } = await explore(ofHandler(searching))
  expect(findings).toEqual([{ problem: expect.stringContaining('POST /search'), place: expect.any(String) }])
  const check = (end: Pick<LiveExploredEnd<unknown, unknown>, 'findings'>) => end.findings.map((one) => one.accept())
  expect((await explore({ ...strictly(searching), check })).findings).toEqual([])
})

test('a right job passes each fault of `strict`', async () => {
  const faults = new Set<string>()
  const { leftOut } = await explore({
    ...strictly(async (op, url) => {
      await money(op, 'charge', url)
      await write(op, 'sell', `insert into seats values ('sold')`)
    }),
    async check(end) {
      faults.add(end.faults.join())
      const sold = (await end.query('select from seats')).length
      expect([sold, end.provider.count()]).toEqual(end.faults[0] === 'decline' ? [0, 0] : [1, 1])
    },
  })
  const ofCalls = ['status 401', 'status 409', 'status 503', 'status 503 after', 'time out']
  expect([...faults]).toEqual(expect.arrayContaining([...ofCalls, 'transaction conflict', 'lose commit']))
  expect(leftOut).toContain('the books after the provider has stored a 500 for "charge", which is listed for a person')
})

test('a conflict shows a transaction that counts in a variable', async () => {
  const counting = strictly(async (op) => {
    let count = 0
    await op.transaction('count', async ({ tx }) => void (await tx.query('insert into seats values ($1)', [++count])))
  })
  const check = async ({ query }: LiveExploredEnd<unknown, unknown>) =>
    (await query('select state from seats'))[0].state === '1'
  const { story } = await failureOf({ ...counting, provider: fakeProvider, check })
  expect(story).toContain('! a commit fails with a conflict')
})

test.for([true, false])('a payment that is processing and fails; the job waits for it: %s', async (waits) => {
  const options = strictly(async (op, url) => {
    const { status } = (await charge(op, `${url}/charges`)) as { status: string }
    const settled = waits && status === 'processing' ? await op.waitFor('settled', { timeoutMs: 60_000 }) : undefined
    if (settled === undefined || (!settled.timedOut && settled.value === 'succeeded'))
      await write(op, 'sell', `insert into seats values ('sold')`)
  })
  type App = { readonly kind: ReturnType<typeof options.app>['kind'] }
  const settle = ({ kind }: App, _: unknown, { status }: { status: string }) => kind.signal(ORDER, 'settled', status)
  const all = { ...options, strict: false, processing: { '/charges': settle } }
  const problems = (await explore(all)).findings?.map(({ problem }) => problem)
  expect(problems).toEqual(waits ? [] : [expect.stringContaining('A payment has failed')])
})

test('an expected event that wakes nothing fails also without `strict`', async () => {
  const options = ofHandler(async (op, url) => {
    await charge(op, url)
    const { timedOut } = await op.waitFor('shipped', { timeoutMs: 60_000 })
    return timedOut ? rejected('NOT_SHIPPED') : null
  })
  const shipped = ({ kind }: ReturnType<typeof options.app>) => kind.signal(ORDER, 'shiped', null)
  const failure = await failureOf({ ...options, expected: { shipped } })
  expect([failure.problem, lineAt(failure.place)]).toEqual(
    ['"shipped" wakes no job', 'op.waitFor'].map((text) => expect.stringContaining(text)),
  )
})

test('the report of a parked job begins with the line that has thrown', async () => {
  const failure = await failureOf(
    ofHandler(async (op, url) => {
      await charge(op, url)
      throw new Error('a mistake after the charge')
    }),
  )
  expect(lineAt(failure.place)).toContain('a mistake after the charge')
})
