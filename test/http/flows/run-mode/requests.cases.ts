/** The checks of a request before its handler starts, and the context of that handler. */
import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { send } from '../../../support/http/client.ts'
import { CREATED, ORDER, type RunScenario, staged } from './stage.ts'

export const requestScenarios: readonly RunScenario[] = [
  {
    name: 'with a missing or invalid key nothing starts',
    run: (adapter, world) =>
      staged(
        adapter,
        world,
        async () => CREATED,
        async (stage) => {
          const missing = await send(stage.port, { path: '/orders', body: ORDER })
          assert.deepEqual([missing.status, missing.json()['code']], [400, 'IDEMPOTENCY_KEY_MISSING'])
          const bad = await stage.post({ key: 'x'.repeat(256) })
          assert.deepEqual([bad.status, bad.json()['code']], [400, 'IDEMPOTENCY_KEY_INVALID'])
          assert.equal(stage.started, 0)
        },
      ),
  },
  {
    name: 'a safe method passes with or without a key, and a refusal before the claim uses up no key',
    async run(adapter, world) {
      let asked = 0
      const mode = 'run' as const
      const served = await adapter.serve(world.once, [
        {
          method: 'GET',
          path: '/orders',
          options: { mode },
          handler: async () => ({ status: 200, body: `${++asked}` }),
        },
        { path: '/orders', options: { mode, bodyBytesMax: 100 }, handler: async () => CREATED },
      ])
      try {
        const key = randomUUID()
        for (const body of ['1', '2']) {
          assert.equal((await send(served.port, { method: 'GET', path: '/orders', key })).text, body)
        }
        assert.equal(
          (await send(served.port, { path: '/orders', key, body: JSON.stringify({ long: 'x'.repeat(200) }) })).status,
          413,
        )
        const first = await send(served.port, { path: '/orders', key, body: ORDER })
        assert.deepEqual([first.status, first.headers['idempotent-replayed']], [201, undefined])
      } finally {
        await served.close()
      }
    },
  },
  {
    name: 'T1: another tenant with the same key and body has an operation of its own',
    run: (adapter, world) =>
      staged(
        adapter,
        world,
        async (call, stage) => {
          await stage.charge(call)
          return { ...CREATED, body: JSON.stringify({ id: stage.started }) }
        },
        async (stage) => {
          const [acme, initech] = [await stage.post(), await stage.post({ tenant: 'initech' })]
          assert.deepEqual([initech.status, initech.headers['idempotent-replayed']], [201, undefined])
          assert.notEqual(initech.text, acme.text)
          assert.equal((await stage.post({ tenant: 'initech' })).text, initech.text)
          assert.equal(new Set(stage.calls).size, 2)
        },
      ),
  },
  {
    name: 'R15: there is no transaction outside the steps, and no op in an atomic route',
    run: (adapter, world) =>
      staged(
        adapter,
        world,
        async (call) => {
          assert.throws(() => call.once.tx, TypeError)
          assert.throws(() => call.once.outbox, TypeError)
          return { status: 200, body: 'ok' }
        },
        async (stage) => {
          assert.equal((await stage.post()).text, 'ok')
        },
      ),
  },
]
