/** Scenarios: callers that hang up, bodies that are too large, connections that are used again. */
import assert from 'node:assert/strict'
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import http from 'node:http'
import type { Socket } from 'node:net'
import { eventually } from '../../../support/eventually.ts'
import type { Call } from '../../../support/http/adapter.ts'
import { send, sendRaw } from '../../../support/http/client.ts'
import { Latch } from '../../../support/http/latch.ts'
import { assertProblem, assertReplay, created, json, ORDER, OTHER_ORDER, type Scenario, staged } from './stage.ts'

export const connectionScenarios: readonly Scenario[] = [
  {
    name: 'T6: a request body above the limit is refused before anything runs',
    run: (adapter, world) =>
      staged(adapter, world, { options: { bodyBytesMax: 1_000 } }, async (stage) => {
        const answer = await stage.post({ body: JSON.stringify({ long: 'x'.repeat(2_000) }) })
        assert.equal(answer.status, 413, answer.text)
        assert.equal(stage.started, 0)
        assert.equal((await stage.post()).status, 201)
      }),
  },
  {
    name: 'a caller that hangs up before its request is complete starts nothing',
    run: (adapter, world) =>
      staged(adapter, world, {}, async (stage) => {
        const socket = sendRaw(stage.port, { path: '/orders', key: stage.key, body: ORDER }, { bodyBytes: 5 })
        await new Promise((resolve) => socket.write('', resolve))
        socket.destroy()
        const answer = await stage.post()
        assert.equal(answer.status, 201)
        assert.equal(answer.headers['idempotent-replayed'], undefined)
        assert.equal(stage.started, 1)
      }),
  },
  {
    name: 'SC19, T5: a caller that hangs up before the handler has read the body changes nothing: all of it is there',
    run: (adapter, world) => {
      const latch = new Latch()
      const read = async ({ body }: Call<unknown>) => (await latch.wait(), json(201, { read: (await body()).length }))
      return staged(adapter, world, { reply: read }, async (stage) => {
        const socket = sendRaw(stage.port, { path: '/orders', key: stage.key, body: ORDER })
        await latch.reached
        socket.destroy()
        // After one more request the server has noticed the hang-up.
        await send(stage.port, { method: 'GET', path: '/nothing' })
        latch.open()
        await eventually('the writes are committed', async () => (await stage.written()) === 1)
        const again = await stage.post()
        assert.equal(again.headers['idempotent-replayed'], 'true')
        assert.equal(again.status, 201)
        assert.ok(Number(again.json()['read']) > 2)
        assert.equal(stage.started, 1)
      })
    },
  },
  ...(['whole', 'stream'] as const).map(
    (as): Scenario => ({
      name: `SC19: a caller that hangs up while the handler works changes nothing: its answer (${as}) is stored and replayed`,
      run: (adapter, world) => {
        const latch = new Latch()
        return staged(
          adapter,
          world,
          { reply: async () => (await latch.wait(), { ...created(), as }) },
          async (stage) => {
            const socket = sendRaw(stage.port, { path: '/orders', key: stage.key, body: ORDER })
            await latch.reached
            socket.destroy()
            await new Promise((resolve) => setImmediate(resolve))
            latch.open()
            await eventually('the writes are committed', async () => (await stage.written()) === 1)
            const again = await stage.post()
            assert.equal(again.headers['idempotent-replayed'], 'true')
            assert.equal(again.status, 201)
            assert.equal(stage.started, 1)
          },
        )
      },
    }),
  ),
  ...(['end', 'error'] as const).map(
    (sign): Scenario => ({
      name: `SC19, B03: a caller that hangs up (${sign}) in the moment of the answer changes nothing: all of it is stored`,
      run: (adapter, world) => {
        const latch = new Latch()
        return staged(adapter, world, { reply: async () => (await latch.wait(), created()) }, async (stage) => {
          const accepted = acceptedConnection(stage.port)
          const socket = sendRaw(stage.port, { path: '/orders', key: stage.key, body: ORDER })
          await latch.reached
          // Node.js has closed the connection, but has not yet notified the request or the response.
          ;(await accepted).once(sign, latch.open)
          if (sign === 'end') socket.end()
          else socket.resetAndDestroy()
          await eventually('the writes are committed', async () => (await stage.written()) === 1)
          const again = await stage.post()
          assert.equal(again.headers['idempotent-replayed'], 'true')
          assert.equal(again.status, 201)
          assert.ok(Number(again.json()['id']) > 0)
          assert.equal(stage.started, 1)
        })
      },
    }),
  ),
  {
    name: 'one connection serves a refusal, an error, a first answer and its replay in turn',
    run: (adapter, world) => {
      let calls = 0
      return staged(
        adapter,
        world,
        {
          reply: () => {
            calls += 1
            if (calls === 1) throw new Error('first call fails')
            return created()
          },
        },
        async (stage) => {
          const agent = new http.Agent({ keepAlive: true, maxSockets: 1 })
          assertProblem(await stage.post({ agent, key: 'a b' }), 400, 'IDEMPOTENCY_KEY_INVALID')
          assert.equal((await stage.post({ agent })).status, 500)
          const first = await stage.post({ agent })
          assert.equal(first.status, 201)
          assertReplay(first, await stage.post({ agent }))
          assertProblem(await stage.post({ agent, body: OTHER_ORDER }), 422, 'IDEMPOTENCY_KEY_REUSED')
          assertReplay(first, await stage.post({ agent }))
          agent.destroy()
        },
      )
    },
  },
]

/** The server's side of the next connection that any server of this process accepts. */
function acceptedConnection(port: number): Promise<Socket> {
  return new Promise((resolve) => {
    const accept = (message: unknown) => {
      const { socket } = message as { readonly socket: Socket }
      if (socket.localPort !== port) return
      unsubscribe('net.server.socket', accept)
      resolve(socket)
    }
    subscribe('net.server.socket', accept)
  })
}
