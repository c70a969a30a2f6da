/** Which jobs a lagging fail-over puts in doubt, if the process survives and reports. */
import { randomUUID } from 'node:crypto'
import { expect, test, vi } from 'vitest'
import type { LiveOp } from '../../../../../src/index.ts'
import { ask, openShop, raised, settled, stopped, UNTIL } from '../../../../support/scenes/lost-commits.ts'
import { startStandby } from '../../../../support/services/standby.ts'

vi.setConfig({ testTimeout: 120_000 })

const STATES = `select payload::json ->> 'key' as key, state from effectively_once.operation where kind is not null`
const IS_CHECKED = 'select where effectively_once.server_is_open()'
const MONEY = { amount: 4_200, currency: 'EUR', direction: 'out' } as const

test('only work that has run is in doubt, also under a new id, and a due payout without a key', async () => {
  const { primary, start, moveTo, cutOff } = await openShop()
  const standby = stopped(await startStandby(primary))
  const { once, warnings, write } = start()
  const made: string[] = []
  const call = (name: string) => ({ id: made.push(name) })
  const post = (op: LiveOp<unknown>, name: string) =>
    op.effect('post', { request: name, delivery: 'at-most-once', call })
  const key = (name: string) => name
  const charge = once.define('charge', {
    key: ({ id }: { id: string; name: string }) => id,
    handler: (op, { name }) =>
      op.effect('charge', {
        request: name,
        delivery: 'keyed',
        call: (_, { idempotencyKey }) => idempotencyKey && call(name),
      }),
  })
  const letter = once.define('script', { key, handler: post })
  const expense = once.define('expense', {
    key,
    handler: (op, name) => op.waitFor('approved', { timeoutMs: 600_000, mayStay: true }).then(() => post(op, name)),
  })
  const queued = once.define('queued', {
    key,
    handler: (op, name) =>
      name === 'payout'
        ? op.effect('pay', { request: name, facts: MONEY, delivery: 'at-most-once', call })
        : post(op, name),
  })
  const unserved = once.define('unserved', { key, handler: post })
  const order = (name: string) =>
    once.transaction(
      { scope: 'shop', key: name, payload: null },
      async () => void (await charge.add({ id: randomUUID(), name })),
    )
  const run = (name: string) => once.run({ scope: 'letters', key: name, payload: null }, (op) => post(op, name))
  const by = { actor: 'ann', reason: 'a backlog' }

  await once.admin.pause({ kind: 'queued' }, by)
  await once.worker({ kinds: [charge, letter, expense, queued] }).start()
  await Promise.all([expense.add('approved'), expense.add('untouched'), queued.add('news'), queued.add('payout')])
  await unserved.add('no worker')
  await vi.waitUntil(async () => (await once.admin.jobs({ state: 'waiting' })).jobs.length === 2, UNTIL)
  await write()
  await raised(primary)
  await standby.lag()
  await Promise.all([
    order('lost order'),
    letter.add('lost letter'),
    run('lost run'),
    expense.signal('approved', 'approved', true),
  ])
  await vi.waitUntil(() => made.length === 4, UNTIL)
  await vi.waitUntil(async () => (await ask(primary, `${STATES} and state = 'succeeded'`)).length === 3, UNTIL)
  cutOff()
  await standby.promote()
  moveTo(standby)
  await write()
  await vi.waitUntil(() => warnings.length > 0, UNTIL)

  await Promise.all([order('lost order'), order('new order'), letter.add('lost letter')])
  await expect(run('lost run')).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN' })
  await run('new run')
  for (const name of ['approved', 'untouched']) await expense.signal(name, 'approved', true)
  await once.admin.resume({ kind: 'queued' }, by)
  await once.worker({ kinds: [unserved] }).start()
  await vi.waitUntil(async () => (await ask(standby, `${STATES} and state = 'processing'`)).length === 0, UNTIL)

  expect(made.toSorted()).toEqual([
    'approved',
    'lost letter',
    'lost order',
    'lost run',
    'new order',
    'new run',
    'news',
    'untouched',
  ])
  const unknown = (await ask(standby, `${STATES} and state = 'unknown' and kind <> 'charge'`)).map((job) => job.key)
  expect(unknown.toSorted((one: string, other: string) => one.localeCompare(other))).toEqual([
    'approved',
    'lost letter',
    'no worker',
    'payout',
  ])
})

test('the job that a listener starts for a repeated request is in doubt, although its event and its key are new', async () => {
  const { primary, start, letters, moveTo, cutOff } = await openShop()
  const standby = stopped(await startStandby(primary))
  const { once, letter, warnings, write } = start()
  const order = (name: string) =>
    once.transaction({ scope: 'shop', key: name, payload: null }, async ({ outbox }) => {
      await outbox.add({ topic: 'ordered', payload: `${name} ${randomUUID()}` })
    })
  await once.listen({ letters: { topics: ['ordered'], handle: ({ message }) => letter.add(String(message.body)) } })
  await once.work()
  await write()
  await raised(primary)
  await standby.lag()
  await order('lost')
  await vi.waitUntil(() => letters.length === 1, UNTIL)
  cutOff()
  await standby.promote()
  moveTo(standby)
  await write()
  // The events that the check finds stored are in doubt anyway.
  await vi.waitUntil(async () => warnings.length > 0 && (await ask(standby, IS_CHECKED)).length === 1, UNTIL)

  await Promise.all([order('lost'), order('new')])
  await vi.waitUntil(async () => (await ask(standby, STATES)).length === 2, UNTIL)

  expect((await settled(standby)).toSorted()).toEqual(['succeeded', 'unknown'])
  expect(letters.map((one) => one.split(' ')[0])).toEqual(['lost', 'new'])
})

test('after a deploy, a switch-over and a restart need no person, and list nothing', async () => {
  const { primary, start, letters, moveTo, cutOff } = await openShop()
  const standby = stopped(await startStandby(primary))
  const [stays, replaced] = [start(), start()]
  await stays.letter.add('ann')
  await replaced.write()
  await raised(primary, 2)
  await replaced.end()
  cutOff()
  await standby.caughtUp()
  await standby.promote()
  moveTo(stopped(await standby.reboot()))

  await vi.waitFor(() => stays.once.work(), UNTIL)
  await vi.waitUntil(() => letters.length > 0 || stays.warnings.length > 0, UNTIL)
  expect([letters, await stays.losses()]).toEqual([['ann'], []])
})
