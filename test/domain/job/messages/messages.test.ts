import { describe, expect, test } from 'vitest'
import { SIGNALS_MAX } from '../../../../src/contracts/store/job/signal.ts'
import { story } from '../../../../tools/console/acts/story.ts'
import { memory } from '../../../../tools/memory/store/index.ts'
import { Shop } from '../cancel/cancel.cases.ts'
import { idOf } from '../ending/left.cases.ts'
import { messageCases, NOTE, reading, takeUntilEnd } from './messages.cases.ts'
import { pairOf, sharedScopeCases } from './shared-scope.cases.ts'
import { statusCases } from './status.cases.ts'

const open = () => new Shop(memory())

describe('memory', () => {
  sharedScopeCases(open)
  statusCases(open)
  messageCases(open)
})

test('a signal for a job whose kind is not defined here is refused, and stores nothing', async () => {
  const store = memory()
  const shop = new Shop(store)
  const [, urgent] = pairOf(shop)
  await urgent.add('a')
  const alone = new Shop(store).once.define('alone', { exactScope: shop.name.key, handler() {} })
  await expect(alone.signal('a', 'paid', 1)).rejects.toThrow(`${urgent.name}, so define that kind here too`)
  expect(await urgent.signal('a', 'paid', 2)).toBe('early')
})

test.for<[string, unknown, unknown, unknown]>([
  ["a message's name", undefined, 1, {}],
  ['1 to 80', 'n'.repeat(81), 1, {}],
  ['id takes', NOTE, 1, { id: '' }],
  ['id takes', NOTE, 1, { id: null }],
  ['id takes', NOTE, 1, { id: 1.5 }],
  ['id takes', NOTE, 1, { id: 'i'.repeat(256) }],
  ['key', NOTE, 1, { key: 'a' }],
  ['an object of options', NOTE, 1, 'a'],
  ['Map', NOTE, new Map(), {}],
])('a wrong send is refused, and stores nothing: %s (%#)', async ([words, name, value, options]) => {
  const shop = open()
  const kind = await reading(shop)
  await expect(kind.send(shop.name, name as string, value, options as never)).rejects.toThrow(words)
  expect(await shop.steps()).toHaveLength(1)
})

test.for<[string, unknown, unknown]>([
  ["a message's name", undefined, { timeoutMs: 1 }],
  ['op.receive needs timeoutMs', NOTE, undefined],
  ['take it with op.waitFor', 'paid', { timeoutMs: 1 }],
])('a wrong receive fails its attempt, even if the handler catches that: %s', async ([words, name, options]) => {
  const shop = open()
  const whenUnused = { paid: shop.once.defineRefund('refund', { handler() {} }) }
  const kind = shop.define((op) => op.receive(name as string, options as never).catch(() => {}), { whenUnused })
  await expect(kind.run(shop.job)).rejects.toThrow(words)
})

test('a full job refuses a new message, still knows a repeat, and takes all that it has', async () => {
  const shop = open()
  const kind = shop.define(takeUntilEnd())
  await kind.start(shop.job)
  // More than one read returns.
  const notes = 120
  for (let id = 0; id < notes; id++) await kind.send(shop.name, NOTE, 'more', { id })
  for (let n = notes + 1; n < SIGNALS_MAX; n++) await kind.signal(shop.name, `part-${n}`, n)
  await kind.send(shop.name, NOTE, 'end', { id: 'last' })
  await expect(kind.send(shop.name, NOTE, 'more')).rejects.toThrow('at most 1000 signals and messages')
  expect(await kind.send(shop.name, NOTE, 'end', { id: 'last' })).toBe('repeated')
  expect((await kind.run(shop.job)).value).toHaveLength(notes)
})

test('the console offers the message that the job waits for', async () => {
  const shop = open()
  await reading(shop)
  const offered = { act: 'signal', id: idOf(shop), name: 'note::message-1' }
  expect(await story(shop.once.admin, { id: idOf(shop) })).toMatchObject({ next: [{ acts: [offered] }] })
})
