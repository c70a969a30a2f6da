/** `explore` passes nothing that it has not tried, and nothing that needs a person. */
import { expect, onTestFinished, test, vi } from 'vitest'
import { rejected } from '../../../src/index.ts'
import { explore } from '../../../tools/explore/explore.ts'
import { fakeProvider } from '../../../tools/testing/provider/index.ts'
import { CHARGING, failureOf, money, ofHandler, post } from './shop.ts'

// An exploration is many runs.
vi.setConfig({ testTimeout: 1_200_000 })

test('an effect whose call it cannot see', async () => {
  const unseen = ofHandler((op) =>
    op.effect('charge', { request: null, delivery: 'at-least-once', call: () => 'paid' }),
  )
  expect((await failureOf(unseen)).problem).toContain('The effect "charge" has made no call')
})

test.for([0, 1])(
  'a call to another server, which it never gets; connections that were open before: %i',
  async (open) => {
    const other = await fakeProvider()
    onTestFinished(() => other.stop())
    if (open > 0) await post(other.url)
    const failure = await failureOf(ofHandler((op) => money(op, 'charge', `${other.url}/charges`)))
    expect(failure.problem).toContain(`tried to reach ${new URL(other.url).host}, which is not its provider`)
    expect(other.requests()).toHaveLength(open)
  },
)

test('a call with an amount and no direction, also if the handler catches its error', async () => {
  const facts = { amount: 4200, currency: 'EUR' } as never
  const undeclared = ofHandler((op, url) =>
    op.effect('charge', { request: null, facts, delivery: 'at-most-once', call: () => post(url) }).catch(() => {}),
  )
  expect(await failureOf(undeclared)).toMatchObject({
    problem: expect.stringMatching(/^op.effect\("charge"\) has facts.amount, so it needs facts.direction/),
    place: expect.stringContaining('no-pass.heavy.test.ts'),
  })
})

test('a handler that rejects and keeps its charge needs a person', async () => {
  const keeping = ofHandler((op, url) => money(op, 'charge', url).then(() => rejected('SOLD_OUT')))
  expect((await failureOf(keeping)).problem).toMatch(/^A person is needed: job is unaccounted \(The step charge/)
})

test('a refused charge needs a person, and a refused mail is only listed', async () => {
  const refusal = { decline: { status: 422, body: {} }, strict: false }
  expect((await failureOf({ ...CHARGING, ...refusal })).problem).toMatch(/^A person is needed: job is refused/)
  await explore({
    ...ofHandler((op, url) => op.effect('mail', { request: null, delivery: 'at-least-once', call: () => post(url) })),
    ...refusal,
    check: ({ listed, faults }) => listed.length === Number(faults.includes('decline')),
  })
})

test('a used-up budget', async () => {
  const failure = await failureOf({ ...CHARGING, schedulesMax: 3 })
  expect(failure).toMatchObject({ schedules: 3, problem: expect.stringContaining('Raise `schedulesMax`') })
  expect(failure.leftOut[0]).toMatch(/^\d+ or more schedules/)
})

test('an unknown call needs a person, unless the check accepts it', async () => {
  const once = ofHandler((op, url) =>
    op.effect('post', { request: null, delivery: 'at-most-once', call: () => post(url) }),
  )
  expect((await failureOf(once)).problem).toMatch(/^A person is needed: job is unknown/)
  const states = new Set<string>()
  await explore({
    ...once,
    check({ listed }) {
      for (const job of listed) {
        states.add(`${job.kind} ${job.state}`)
        job.accept()
      }
    },
  })
  expect([...states]).toEqual(['job unknown'])
})
