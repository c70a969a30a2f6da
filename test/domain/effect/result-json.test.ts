import { Readable } from 'node:stream'
import { expect, test } from 'vitest'
import { resultJson } from '../../../src/domain/effect/result-json.ts'
import { memory } from '../../../tools/memory/store/index.ts'
import { down, Shop } from '../job/cancel/cancel.cases.ts'
import { stateOf } from './failure-setup.ts'

const SECRET = 'dummy-credential'
const copyOf = (value: unknown): unknown => JSON.parse(resultJson(value) ?? 'null')

/** An instance whose class has these getters. */
function withGetters(getters: Record<string, () => unknown>, fields: object = {}): object {
  const members = Object.entries(getters).map(([name, get]) => [name, { get }])
  return Object.assign(Object.create(Object.defineProperties({}, Object.fromEntries(members))), fields)
}

class Step {
  readonly parts = ['hel', 'lo']
  get text(): string {
    return this.parts.join('')
  }
}

class Answer extends Step {
  readonly steps = [new Step()]
  get finalStep(): Step | undefined {
    return this.steps.at(-1)
  }
  get error(): never {
    throw new Error('it has no error')
  }
}

test('a handler gets inherited and nested getters, also in a replay', async () => {
  const shop = new Shop(memory())
  const run = () =>
    shop.once.run(shop.job, async (op) => {
      const { text, steps, finalStep } = await op.effect('model', {
        request: null,
        delivery: 'at-most-once',
        call: () => new Answer(),
      })
      if (shop.done.push(`${text} ${steps[0]?.text} ${finalStep?.text}`) === 1) await down()
    })
  await run().catch(run)
  expect(shop.done).toEqual(['hello hello hello', 'hello hello hello'])
})

test('no getter stores a credential, a client or a request', () => {
  const headers = { Authorization: SECRET, 'x-api-key': SECRET, 'set-cookie': [SECRET], date: 'today' }
  const result = withGetters({
    apiKey: () => SECRET,
    accessToken: () => SECRET,
    client: () => ({ key: SECRET }),
    request: () => ({ url: `/?key=${SECRET}`, headers }),
    _context: () => SECRET,
    raw: () => ({ _id: 1, _options: { key: SECRET }, headers, all: [withGetters({ password: () => SECRET })] }),
    totalTokens: () => 7,
    nextPageToken: () => 'p2',
  })
  expect(copyOf(result)).toEqual({
    raw: { _id: 1, headers: { date: 'today' }, all: [{}] },
    totalTokens: 7,
    nextPageToken: 'p2',
  })
})

test('fields are stored as JSON has them, whatever their names', () => {
  const result = { client_secret: 'pi_1_secret', at: new Date(0), bytes: Buffer.from('a'), _cache: { seen: new Map() } }
  expect(copyOf(result)).toEqual(JSON.parse(JSON.stringify(result)))
})

test('of a Response beside the data, only the status is stored', () => {
  expect(copyOf({ data: 1, response: new Response('1') })).toEqual({ data: 1, response: { ok: true, status: 200 } })
})

const cycle: object = withGetters({ self: () => cycle })

test.for<[string, () => unknown]>([
  ['a stream of the web', () => new ReadableStream()],
  ['a stream of Node.js in a field', () => ({ body: Readable.from([]) })],
  ['an async generator', async function* () {}],
  ['a generator', function* () {}],
  ['an iterator of a list', () => [1].values()],
  ['a promise in a field', () => ({ text: Promise.resolve('') })],
  ['getters that reject', () => withGetters({ text: down, response: down, status: down })],
  ['a Map', () => ({ scores: new Map() })],
  ['an ArrayBuffer', () => new ArrayBuffer(1)],
  ['bytes from a getter', () => withGetters({ bytes: () => new Uint8Array(1) })],
  ['a cycle through a getter', () => cycle],
])('%s stops the operation before its handler goes on, and asks for keep', async ([, call]) => {
  const shop = new Shop(memory())
  const running = shop.once.run(shop.job, async (op) => {
    await op.effect('model', { request: null, delivery: 'at-least-once', call })
    shop.apply('saved')
  })
  await expect(running).rejects.toMatchObject({
    code: 'OUTCOME_UNKNOWN',
    message: expect.stringContaining('option keep'),
  })
  expect([(await stateOf(shop))?.state, shop.done]).toEqual(['unknown', []])
})
