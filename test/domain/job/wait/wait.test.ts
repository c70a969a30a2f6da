import { describe, expect, test } from 'vitest'
import { addFacts, errorType } from '../../../../src/adapters/otel/conventions.ts'
import { SIGNALS_MAX } from '../../../../src/contracts/store/job/signal.ts'
import type { LiveOp, OnceEvent } from '../../../../src/index.ts'
import { oncePerTicket } from '../../../../tools/console/acts/act.ts'
import { preview } from '../../../../tools/console/acts/preview.ts'
import { story } from '../../../../tools/console/acts/story.ts'
import { memory } from '../../../../tools/memory/store/index.ts'
import { ACT, Shop } from '../cancel/cancel.cases.ts'
import { call, idOf } from '../ending/left.cases.ts'
import { awaitPayment, PAID, waitCases, waiting } from './wait.cases.ts'

const open = () => new Shop(memory())

describe('memory', () => waitCases(open))

test.each([
  [awaitPayment, call('mail')],
  [call('mail'), awaitPayment],
])('a wait beside another step fails the attempt, even if the handler catches that', async (one, other) => {
  const shop = open()
  const kind = shop.define((op) => Promise.allSettled([one(op), other(op)]).then(() => 'done'))
  await expect(kind.run(shop.job)).rejects.toThrow('beside another step')
})

test('a wait without await fails its attempt, and causes no unhandled rejection', async () => {
  const shop = open()
  const kind = shop.define((op) => {
    void op.waitFor(PAID, { timeoutMs: 1_000 })
    return call('mail')(op)
  })
  await expect(kind.run(shop.job)).rejects.toThrow('beside another step')
})

test.for<[string, (op: LiveOp<unknown>) => Promise<unknown>]>([
  ['needs timeoutMs', (op) => op.waitFor(PAID, { timeoutMs: Number.NaN })],
  ['needs milliseconds', (op) => op.sleep('rest', Number.NaN)],
  ['needs a Date', (op) => op.sleepUntil('rest', new Date(Date.now() / 1_000))],
  ['needs a Date', (op) => op.sleepUntil('rest', new Date().toJSON() as never)],
  ['needs timeoutMs', (op) => op.waitFor(PAID, { timeoutMs: 1, until: new Date() })],
  ["a step's name", (op) => op.waitFor('is paid', { timeoutMs: 1_000 })],
  ["a step's name", (op) => op.sleep('', 1_000)],
])(
  'a wrong wait without await fails its attempt, and causes no unhandled rejection: %s (%#)',
  async ([words, wait]) => {
    const shop = open()
    await expect(shop.define((op) => void wait(op)).run(shop.job)).rejects.toThrow(words)
  },
)

test('a wait without await in once.run fails its attempt, and causes no unhandled rejection', async () => {
  const { once, job } = open()
  await expect(once.run(job, (op) => void op.sleep('rest', 1_000))).rejects.toThrow('only a job of once.define')
})

test("an operator's signal is refused if the job waits for another name", async () => {
  const shop = open()
  const kind = await waiting(shop)
  await expect(shop.once.admin.signal(shop.name, 'payed', 1, ACT)).rejects.toThrow('waits for the signal "paid"')
  expect(await kind.signal(shop.name, 'payed', 1)).toBe('early')
})

test('once.run cannot wait, and a wait needs a bound', async () => {
  const [{ once, job }, shop] = [open(), open()]
  await expect(once.run(job, awaitPayment)).rejects.toThrow('only a job of once.define')
  await expect(shop.define((op) => op.waitFor('paid', {} as never)).run(shop.job)).rejects.toThrow('needs timeoutMs')
})

test('names, values and the number of signals are checked', async () => {
  const shop = open()
  const kind = await waiting(shop)
  await expect(kind.signal(shop.name, 'paid#signal', 1)).rejects.toThrow("a signal's name")
  // @ts-expect-error The name decides the type of the value.
  await expect(kind.signal(shop.name, PAID, 'x'.repeat(70_000))).rejects.toMatchObject({ code: 'OUTCOME_TOO_LARGE' })
  for (let n = 0; n < SIGNALS_MAX; n++) await kind.signal(shop.name, `part-${n}`, n)
  await expect(kind.signal(shop.name, 'more', 1)).rejects.toThrow('at most')
})

test('the span of a waiting job names its wait and deadline, and is no error', async () => {
  const [shop, events, attributes] = [open(), [] as OnceEvent[], {}]
  const leave = shop.once.subscribe((event) => void events.push(event))
  await waiting(shop).finally(leave)
  addFacts(attributes, 'job', events.find(({ event }) => event === 'job.waiting') ?? {})
  expect(attributes).toMatchObject({
    'effectively_once.wait.name': 'paid',
    'effectively_once.wait.until': expect.any(String),
  })
  expect(errorType('job', 'waiting', 'signal')).toBeUndefined()
})

test('the console offers the signal in place of "Run now", and sends it', async () => {
  const shop = open()
  const [kind, { admin }, id] = [await waiting(shop), shop.once, idOf(shop)]
  const asking = { admin, person: { name: 'ann', role: 'operator' }, signal: new AbortController().signal } as const
  const offered = { act: 'signal', id, name: 'paid' } as const
  expect(await story(admin, { id })).toMatchObject({ next: [{ acts: [offered] }], acts: [{ act: 'cancel' }] })
  const act = { ...offered, value: '{"id":"pi_1"}' }
  const { version, command } = await preview(asking, { act })
  expect(command).toContain(`signal ${id} paid --value '{"id":"pi_1"}'`)
  expect(await oncePerTicket()(asking, { act, version, reason: 'lost', ticket: 'a' })).toMatchObject({ isDone: true })
  expect(await kind.run(shop.job)).toMatchObject({ value: 'pi_1' })
})

test('the wait for a payment of whenUnused takes no mayStay', async () => {
  const shop = open()
  const whenUnused = { paid: shop.once.defineRefund('refund', { handler() {} }) }
  const kind = shop.define((op) => op.waitFor(PAID, { timeoutMs: 1_000, mayStay: true }), { whenUnused })
  await expect(kind.run(shop.job)).rejects.toThrow('takes no mayStay')
})
