/** Every handler gets a key for calls to other systems that is the same in each attempt. */
import { expect, test } from 'vitest'
import { idempotency, webhook } from '../../../src/adapters/frameworks/fetch/index.ts'
import { stripe } from '../../../src/adapters/webhooks/index.ts'
import { createOnce } from '../../../src/index.ts'
import { eventually } from '../../support/eventually.ts'
import { memoryHarness } from '../../support/harnesses/memory.ts'
import { SECRET, stripePost } from '../../support/http/signers.ts'
import { openScene } from '../../support/scenes/inbox.ts'

const UUID = /^[0-9a-f]{8}-[0-9a-f]{4}-8[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}$/

async function newOnce() {
  return createOnce({ store: (await memoryHarness.open()).store, quiet: true })
}

test('R16: the key of a transaction stays after a failure, and differs by scope, key and name', async () => {
  const once = await newOnce()
  const keyOf = (scope: string, key: string, name: string) =>
    once
      .transaction({ scope, key, payload: null }, ({ downstreamKey }) => {
        throw new Error(downstreamKey(name))
      })
      .catch((error: Error) => error.message)
  const first = await keyOf('acme', 'o-1', 'mail')
  expect(first).toMatch(UUID)
  expect(await keyOf('acme', 'o-1', 'mail')).toBe(first)
  const others = [
    await keyOf('other', 'o-1', 'mail'),
    await keyOf('acme', 'o-2', 'mail'),
    await keyOf('acme', 'o-1', 'sms'),
  ]
  expect(new Set([first, ...others]).size).toBe(4)
  expect(await keyOf('acme', 'o-1', '')).toBe('downstreamKey takes a name')

  const run = await once.run({ scope: 'acme', key: 'o-1', payload: null }, async (op) => [
    op.downstreamKey('mail'),
    await op.transaction('step', ({ downstreamKey }) => downstreamKey('mail')),
  ])
  expect(run.value).toEqual([first, first])
})

test.each(['atomic', 'run'] as const)(
  'R16: a route in mode %s has one key for all retries of a caller',
  async (mode) => {
    const keys: string[] = []
    const route = idempotency(
      await newOnce(),
      { scope: (request) => request.headers.get('user') ?? '', operation: 'orders', mode },
      (_request, { downstreamKey }) => {
        keys.push(downstreamKey('mail'))
        return new Response(null, { status: 503 })
      },
    )
    for (const user of ['ann', 'ann', 'bob']) {
      await route(
        new Request('http://127.0.0.1/orders', { method: 'POST', headers: { user, 'idempotency-key': 'k-1' } }),
      )
    }
    expect(keys.map((key) => key === keys[0])).toEqual([true, true, false])
    expect(keys[0]).toMatch(UUID)
  },
)

test.each([{ required: false }, { doubleSubmitMs: 5_000 }])(
  'a request without a key gets none (%o)',
  async (options) => {
    const route = idempotency(
      await newOnce(),
      { scope: () => 'ann', operation: 'orders', ...options },
      (_request, context) => {
        expect(() => context.downstreamKey('mail')).toThrow('needs a request with a key')
        return new Response('made')
      },
    )
    expect((await route(new Request('http://127.0.0.1/orders', { method: 'POST' }))).status).toBe(200)
  },
)

test('R16: an event of a webhook has one key in each delivery', async () => {
  const keys: string[] = []
  const route = webhook(await newOnce(), { from: stripe({ secrets: SECRET }), scope: 'shop' }, (_event, context) => {
    keys.push(context.downstreamKey('mail'))
    return { status: 503 }
  })
  for (const id of ['evt_1', 'evt_1', 'evt_2']) {
    await route(new Request('http://127.0.0.1/hooks', { method: 'POST', ...stripePost({ id, type: 'paid' }) }))
  }
  expect(keys.map((key) => key === keys[0])).toEqual([true, true, false])
})

test('R16: a message has one key in each attempt, alone or in a batch', async () => {
  const scene = await openScene(memoryHarness)
  const keys = new Map<string, Set<string>>()
  const note = (id: string, key: string) => keys.set(id, (keys.get(id) ?? new Set<string>()).add(key))
  try {
    const alone = await scene.consume({
      attemptsMax: 1_000,
      handle({ message, downstreamKey }) {
        note(message.id, downstreamKey('mail'))
        throw new Error('later')
      },
    })
    await scene.publish({ id: 'm-1' }, { id: 'm-2' })
    await eventually('both have failed', () => keys.size === 2)
    await alone.stop()
    await scene.consume({
      handleBatch({ messages, downstreamKey }) {
        for (const message of messages) note(message.id, downstreamKey('mail', message))
      },
    })
    await eventually('both are applied', () => scene.reported('applied').length === 2)
    expect([...keys.values()].map(({ size }) => size)).toEqual([1, 1])
    expect(keys.get('m-1')).not.toEqual(keys.get('m-2'))
  } finally {
    await scene.close()
  }
})
