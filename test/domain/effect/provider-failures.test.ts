import { describe, expect, test } from 'vitest'
import type { Store } from '../../../src/contracts/store/store.ts'
import { isProviderOutage } from '../../../src/domain/effect/outage.ts'
import { classifyFailure, providers } from '../../../src/domain/provider/index.ts'
import { createOnce, found } from '../../../src/index.ts'
import { OnceError } from '../../../src/shared/errors.ts'
import { memory } from '../../../tools/memory/store/index.ts'
import { keyOf as secretOf } from '../../support/scenes/card.ts'
import { ACT, Gate, Shop } from '../job/cancel/cancel.cases.ts'
import { personsProofCase } from '../payment/declined.cases.ts'
import { keyOf, listed } from './failure-setup.ts'
import { providerFailureCases } from './provider-failures.cases.ts'
import { lateRepeat } from './two-results.cases.ts'

const HOUR_MS = 3_600_000
const inMemory = () => memory() as Store<unknown>
const failedFetch = (code: string) => new TypeError('fetch failed', { cause: { code } })
const answer = (status: number) => new Response('{}', { status }) as never

describe('memory', () => {
  providerFailureCases(() => new Shop(inMemory()))
  const store = memory()
  personsProofCase(
    () => new Shop(store),
    (ms) => store.database.advance(ms),
  )
})

test.for(['keyed', 'at-most-once'] as const)(
  'I11: a late %s response is listed if the proof has a newer encryption key',
  async (delivery) => {
    const store = inMemory()
    const shop = new Shop(store, true)
    const { respond } = await lateRepeat(shop, delivery, 'own')
    const encryption = { current: 'b', keys: { a: secretOf(1), b: secretOf(3) } }
    const { admin } = createOnce({ store, encryption, secrets: { current: 's', keys: { s: secretOf(2) } } })
    expect(await admin.resolve(await keyOf(shop), found('event'), ACT)).toBe('resolved')
    await respond()
    expect(await listed(shop)).toEqual([false])
  },
)

test.for([
  ['a 502', true, { status: 502 }],
  ['a refused connection', true, failedFetch('ECONNREFUSED')],
  ['a reset', true, failedFetch('ECONNRESET')],
  ['a closed socket', true, failedFetch('UND_ERR_SOCKET')],
  ['our time limit', true, new OnceError('TOO_BUSY', 'no answer')],
  ['the time limit of a client', true, new DOMException('too late', 'TimeoutError')],
  ['a 403', false, { status: 403 }],
  ['a fault in call', false, new TypeError('x is not a function')],
  ['an invalid address', false, failedFetch('ERR_INVALID_URL')],
] as const)('%s is an outage: %s', ([, isOutage, error]) => {
  expect(isProviderOutage({ failure: classifyFailure(providers.generic, error), error })).toBe(isOutage)
})

test('a job is listed during an outage and parked after 12 hours, and a redrive lets it wait again', async () => {
  const store = memory()
  const shop = new Shop(store)
  const { admin } = shop.once
  const kind = shop.define(shop.order(undefined, { call: () => answer(503), delivery: 'at-least-once' }))
  const listedAfter = async (ms: number) => {
    store.database.advance(ms)
    await shop.work(kind)
    return (await admin.standstills()).standstills.map(({ state }) => state)
  }
  await kind.start(shop.job)
  await shop.work(kind)
  for (let n = 0; n < 23; n++) expect(await listedAfter(HOUR_MS / 2)).toEqual(['job-fails'])
  expect(await listedAfter(HOUR_MS)).toEqual(['parked'])
  await admin.redrive(shop.name, ACT)
  expect([await listedAfter(0), await listedAfter(HOUR_MS)]).toEqual([['job-fails'], ['job-fails']])
})

test('I11: a stop during a call that answers 429 leaves no doubt', async () => {
  const [shop, gate] = [new Shop(inMemory()), new Gate()]
  const call = async (_: null, { signal, attempt }: { signal: AbortSignal; attempt: number }) => {
    signal.addEventListener('abort', () => setImmediate(gate.open))
    await gate.pass()
    return attempt === 1 ? answer(429) : 'charge'
  }
  const kind = shop.define(shop.order(undefined, { call, delivery: 'at-most-once' }))
  const worker = shop.once.worker({ kinds: [kind], stopTimeoutMs: 0 })
  await kind.start(shop.job)
  await worker.start()
  await gate.reached
  await worker.stop()
  await expect.poll(async () => (await kind.run(shop.job)).value).toBe('ship')
})
