/** Further findings of `explore`, and their lines. ./findings.heavy.test.ts has the options `strict` and `processing`. */
import { readFileSync } from 'node:fs'
import { expect, test, vi } from 'vitest'
import { outside, rejected } from '../../../src/index.ts'
import type { ExploredEnd } from '../../../tools/explore/options.ts'
import { fakeProvider } from '../../../tools/testing/provider/index.ts'
import { charge, failureOf, ORDER, ofHandler, searching } from './shop.ts'

// An exploration is many runs.
vi.setConfig({ testTimeout: 1_200_000 })

function lineAt(place = ''): string | undefined {
  const [file = '', line] = place.split(':')
  return readFileSync(file, 'utf8').split('\n')[Number(line) - 1]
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
    'a write in outside() at the start of a step',
    async (op, url, pool) => {
      await op.transaction('sell', async () => {
        await outside(() => pool.query('insert into tickets default values'))
      })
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
  const failure = await failureOf(ofHandler(handler))
  expect([failure.problem, lineAt(failure.place)]).toEqual([problem, line].map((text) => expect.stringContaining(text)))
  expect(failure.message.startsWith(`${failure.place}: `)).toBe(true)
})

test('a key that is sent to a provider without keys', async () => {
  const failure = await failureOf({
    ...ofHandler((op, url) => charge(op, url)),
    provider: () => fakeProvider({ keys: 'none' }),
  })
  expect(failure.problem).toContain('The provider has carried out "charge" twice')
})

test('a conflict shows a transaction that counts in a variable', async () => {
  const counting = ofHandler(async (op) => {
    let count = 0
    await op.transaction('count', async ({ tx }) => void (await tx.query('insert into seats values ($1)', [++count])))
  })
  const check = async ({ query }: ExploredEnd<unknown, unknown>) =>
    (await query('select state from seats'))[0].state === '1'
  const { story } = await failureOf({ ...counting, provider: fakeProvider, check })
  expect(story).toContain('! a commit fails with a conflict')
})

test('an expected event that wakes nothing fails also without `strict`', async () => {
  const options = ofHandler(async (op, url) => {
    await charge(op, url)
    const { timedOut } = await op.waitFor('shipped', { timeoutMs: 60_000 })
    return timedOut ? rejected('NOT_SHIPPED') : null
  })
  const shipped = ({ kind }: ReturnType<typeof options.app>) => kind.signal(ORDER, 'shiped', null)
  const failure = await failureOf({ ...options, expected: { shipped }, strict: false })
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
