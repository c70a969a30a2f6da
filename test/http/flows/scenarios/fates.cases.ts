/** Scenarios: which answers are stored, which release the key, and how a failing handler ends. */
import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import http from 'node:http'
import { eventually } from '../../../support/eventually.ts'
import type { Reply } from '../../../support/http/adapter.ts'
import { Latch } from '../../../support/http/latch.ts'
import { assertProblem, assertReplay, created, json, type Scenario, staged } from './stage.ts'

const RELEASED = [401, 403, 407, 408, 425, 429, 500, 502, 503] as const
const FINAL = [400, 402, 404, 409, 410, 412, 422] as const

export const fateScenarios: readonly Scenario[] = [
  ...FINAL.map(
    (status): Scenario => ({
      name: `R13, SC14: ${status} is final: stored and replayed, its writes rolled back`,
      run: (adapter, world) =>
        staged(adapter, world, { reply: () => json(status, { because: randomUUID() }) }, async (stage) => {
          const first = await stage.post()
          assert.equal(first.status, status)
          assertReplay(first, await stage.post())
          assert.equal(stage.started, 1)
          assert.equal(await stage.written(), 0)
        }),
    }),
  ),
  ...RELEASED.map(
    (status): Scenario => ({
      name: `R13, T5, B06: ${status} releases the key: nothing is stored or written, and a retry runs`,
      run: (adapter, world) => {
        let calls = 0
        return staged(
          adapter,
          world,
          {
            reply: () => {
              calls += 1
              return calls === 1 ? json(status, { call: calls }, [['retry-after', '7']]) : created()
            },
          },
          async (stage) => {
            const first = await stage.post()
            assert.equal(first.status, status)
            assert.equal(first.headers['retry-after'], '7')
            assert.equal(await stage.written(), 0)
            const second = await stage.post()
            assert.equal(second.status, 201)
            assert.equal(second.headers['idempotent-replayed'], undefined)
            assertReplay(second, await stage.post())
            assert.equal(await stage.written(), 1)
          },
        )
      },
    }),
  ),
  {
    name: 'R13: a route can keep the writes of a refusal, and can leave a refusal unstored',
    run: (adapter, world) =>
      staged(
        adapter,
        world,
        {
          routes: (stage) => [
            {
              path: '/kept',
              options: { commitOn: (status) => status === 402 },
              handler: stage.handler(() => json(402, { id: randomUUID() })),
            },
            {
              path: '/unstored',
              options: { storeIf: (status) => status !== 409 },
              handler: stage.handler(() => json(409, { id: randomUUID() })),
            },
          ],
        },
        async (stage) => {
          const kept = await stage.post({ path: '/kept' })
          assertReplay(kept, await stage.post({ path: '/kept' }))
          assert.equal(await stage.written(), 1)
          const [a, b] = [await stage.post({ path: '/unstored' }), await stage.post({ path: '/unstored' })]
          assert.notEqual(a.text, b.text)
          assert.equal(await stage.written(), 1)
        },
      ),
  },
  {
    name: 'B01, T16: a handler that throws leaves nothing, reveals nothing, and a retry runs',
    run: (adapter, world) => {
      let calls = 0
      return staged(
        adapter,
        world,
        {
          reply: () => {
            calls += 1
            if (calls === 1) throw new Error('select password from users')
            return created()
          },
        },
        async (stage) => {
          const first = await stage.post()
          assert.equal(first.status, 500)
          assert.equal(await stage.written(), 0)
          assert.equal((await stage.post()).status, 201)
          assert.equal(await stage.written(), 1)
        },
      )
    },
  },
  {
    name: 'B01, B03: an answer that breaks off in the middle is rolled back and reveals nothing, and a retry runs',
    run: (adapter, world) => {
      let calls = 0
      return staged(
        adapter,
        world,
        {
          // Koa leaves such an answer open.
          options: adapter.name === 'koa' ? { timeoutMs: 500 } : {},
          reply: () => {
            calls += 1
            return calls === 1 ? { ...created(), as: 'broken' } : created()
          },
        },
        async (stage) => {
          const first = await stage.post()
          assert.equal(first.status >= 500, true, first.text)
          assert.doesNotMatch(first.text, /source/)
          assert.equal(await stage.written(), 0)
          assert.equal((await stage.post()).status, 201)
          assert.equal(await stage.written(), 1)
        },
      )
    },
  },
  {
    name: 'B01: a handler that closes the connection instead of answering has ended: rolled back, and a retry runs',
    needs: 'cut',
    run: (adapter, world) => {
      let calls = 0
      const reply = () => ((calls += 1) === 1 ? { ...created(), as: 'cut' as const } : created())
      const options = { onError: () => {}, timeoutMs: 3_600_000 }
      return staged(adapter, world, { reply, options }, async (stage) => {
        await assert.rejects(stage.post(), { code: 'ECONNRESET' })
        // The server learns of it a little later than the caller.
        await eventually('the key is free', async () => (await stage.post()).status === 201)
        assert.equal(calls, 2)
        assert.equal(await stage.written(), 1)
      })
    },
  },
  {
    name: 'T6: a handler that never answers is cut off: 503, rolled back, and the key is free again',
    run: (adapter, world) => {
      let calls = 0
      return staged(
        adapter,
        world,
        {
          options: { timeoutMs: 100 },
          reply: () => {
            calls += 1
            return calls === 1 ? new Promise<Reply>(() => {}) : created()
          },
        },
        async (stage) => {
          const first = await stage.post()
          assertProblem(first, 503, 'TOO_BUSY', { retryable: true, safeNewKey: false, state: 'unknown' })
          assert.ok(first.headers['retry-after'])
          assert.equal(await stage.written(), 0)
          // The server learns a moment later that the session which holds the key is over.
          await eventually('the key is free', async () => (await stage.post()).status === 201)
          assert.equal(await stage.written(), 1)
        },
      )
    },
  },
  {
    name: 'B01: an answer that comes after the bound is dropped',
    run: (adapter, world) => {
      const latch = new Latch()
      let waits = false
      let late = false
      return staged(
        adapter,
        world,
        {
          options: { timeoutMs: 100 },
          reply: async () => {
            waits = true
            await latch.wait()
            late = true
            return created()
          },
        },
        async (stage) => {
          const agent = new http.Agent({ keepAlive: true, maxSockets: 1 })
          // On a busy machine the time can be over before the handler waits.
          await eventually('a waiting handler is cut off', async () => {
            const first = await stage.post({ agent })
            if (first.status !== 409) assertProblem(first, 503, 'TOO_BUSY')
            return waits
          })
          latch.open()
          await eventually('the handler has answered', () => late)
          const second = await stage.postInTime({ agent })
          assert.equal(second.status, 201, second.text)
          agent.destroy()
          assert.equal(await stage.written(), 1)
        },
      )
    },
  },
]
