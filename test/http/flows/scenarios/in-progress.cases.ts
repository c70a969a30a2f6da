/** Scenarios: repeats while the first request runs, and the limit of running requests for one tenant. */
import assert from 'node:assert/strict'
import { gzipSync } from 'node:zlib'
import type { Call } from '../../../support/http/adapter.ts'
import { send } from '../../../support/http/client.ts'
import { Latch } from '../../../support/http/latch.ts'
import { assertProblem, assertReplay, created, ORDER, OTHER_ORDER, type Scenario, staged } from './stage.ts'

export const busyScenarios: readonly Scenario[] = [
  {
    name: 'SC2, R10, B13: while the first is worked on, a repeat gets 409 with Retry-After and another payload 422',
    run: (adapter, world) => {
      const latch = new Latch()
      return staged(adapter, world, { reply: async () => (await latch.wait(), created()) }, async (stage) => {
        const first = stage.post()
        await latch.reached
        const busy = await stage.post()
        const facts = { retryable: true, safeNewKey: false, state: 'in-progress' }
        assertProblem(busy, 409, 'OPERATION_IN_PROGRESS', facts)
        assert.match(String(busy.headers['retry-after']), /^[1-9]\d*$/)
        assertProblem(await stage.post({ body: OTHER_ORDER }), 422, 'IDEMPOTENCY_KEY_REUSED')
        latch.open()
        assertReplay(await first, await stage.post())
        assert.equal(stage.started, 1)
      })
    },
  },
  {
    name: 'R10: if the route waits, repeats wait for the first and get its answer',
    run: (adapter, world) => {
      const latch = new Latch()
      return staged(
        adapter,
        world,
        { options: { whenInProgress: 'wait' }, reply: async () => (await latch.wait(), created()) },
        async (stage) => {
          const first = stage.post()
          await latch.reached
          const waiting = [stage.post(), stage.post(), stage.post()]
          assertProblem(await stage.post({ body: OTHER_ORDER }), 422, 'IDEMPOTENCY_KEY_REUSED')
          latch.open()
          for (const again of waiting) assertReplay(await first, await again)
          assert.equal(stage.started, 1)
        },
      )
    },
  },
  {
    name: 'R10: a wait that exceeds its limit gives 409',
    run: (adapter, world) => {
      const latch = new Latch()
      return staged(
        adapter,
        world,
        { options: { whenInProgress: 'wait', waitMs: 20 }, reply: async () => (await latch.wait(), created()) },
        async (stage) => {
          const first = stage.post()
          await latch.reached
          assertProblem(await stage.post(), 409, 'OPERATION_IN_PROGRESS')
          latch.open()
          assert.equal((await first).status, 201)
        },
      )
    },
  },
  {
    name: 'R10: if the route accepts, a repeat gets 202 and a status resource that follows the operation',
    run: (adapter, world) => {
      const latch = new Latch()
      return staged(
        adapter,
        world,
        {
          options: { whenInProgress: 'accept', statusPath: '/operations' },
          reply: async () => (await latch.wait(), created()),
        },
        async (stage) => {
          const first = stage.post()
          await latch.reached
          const accepted = await stage.post()
          assert.equal(accepted.status, 202, accepted.text)
          const { location = '' } = accepted.headers
          assert.match(location, /^\/operations\/op_2[\w-]{22}$/)
          assert.ok(!location.includes(stage.key))
          const ask = (path: string, tenant = 'acme') => send(stage.port, { method: 'GET', path, tenant })
          const running = await ask(location)
          assert.equal(running.status, 200, running.text)
          assert.deepEqual(running.json(), { operation_ref: location.slice(12), state: 'in-progress' })
          latch.open()
          const answer = await first
          const done = (await ask(location)).json()
          assert.equal(done['state'], 'completed')
          const result = done['result'] as Record<string, unknown>
          assert.equal(result['status'], 201)
          assert.deepEqual(result['body'], answer.json())
          const foreign = await ask(location, 'initech')
          assert.equal(foreign.status, 404, 'another tenant learns nothing')
          assert.equal(foreign.json()['state'], 'not-found')
          const unknown = await ask('/operations/op_AAAAAAAAAAAAAAAAAAAAAA')
          assert.deepEqual([unknown.status, unknown.json()['state']], [404, 'not-found'])
          assert.equal((await ask('/operations/nonsense')).status, 404)
        },
      )
    },
  },
  {
    name: 'R10: the status resource decodes an answer that was stored compressed, and returns it with all its headers',
    run: (adapter, world) => {
      let ref = ''
      const reply = ({ once }: Call<unknown>) => {
        ref = once.operationRef ?? ''
        const headers = [
          ['content-type', 'application/json'],
          ['content-encoding', 'gzip'],
          ['link', '</a>; rel="a", </b>; rel="b"'],
        ] as const
        return { status: 201, headers, body: gzipSync('{"id":7}') }
      }
      return staged(adapter, world, { reply }, async (stage) => {
        await stage.post()
        const shown = await send(stage.port, { method: 'GET', path: `/operations/${ref}` })
        const { headers, body } = shown.json()['result'] as { headers: Record<string, string>; body: unknown }
        assert.deepEqual(body, { id: 7 })
        assert.deepEqual([headers['content-encoding'], headers['link']], [undefined, '</a>; rel="a", </b>; rel="b"'])
      })
    },
  },
  {
    name: 'T6: a tenant that has reached its share of the process gets 503 with Retry-After, the others are served, and its place comes back',
    run: (adapter, world) => {
      const latch = new Latch()
      const reply = async ({ once }: Call<unknown>) => {
        if (once.key?.startsWith('slow') === true) await latch.wait()
        return created()
      }
      return staged(
        adapter,
        world,
        {
          routes: (stage) => [
            { path: '/orders', options: { inProgressMax: 1 }, handler: stage.handler(reply) },
            { path: '/refunds', options: { inProgressMax: 1, required: false }, handler: stage.handler(reply) },
          ],
        },
        async (stage) => {
          const slow = `slow-${stage.key}`
          const first = stage.post({ key: slow })
          await latch.reached
          const facts = { retryable: true, safeNewKey: false, state: 'unknown' }
          const unkeyed = await send(stage.port, { path: '/refunds', body: ORDER })
          for (const refused of [await stage.post(), await stage.post({ path: '/refunds' }), unkeyed]) {
            assertProblem(refused, 503, 'TOO_BUSY', facts)
            assert.match(String(refused.headers['retry-after']), /^[1-9]\d*$/)
          }
          assertProblem(await stage.post({ key: slow }), 409, 'OPERATION_IN_PROGRESS')
          assert.equal((await stage.post({ tenant: 'initech' })).status, 201)
          latch.open()
          assertReplay(await first, await stage.post({ key: slow }))
          assert.equal((await stage.post()).status, 201)
        },
      )
    },
  },
  {
    name: 'I1, R10: of 32 identical requests at once one is carried out; the others are replays or 409, never 500',
    run: (adapter, world) =>
      staged(adapter, world, {}, async (stage) => {
        const answers = await Promise.all(Array.from({ length: 32 }, () => stage.post()))
        const fresh = answers.filter(
          ({ status, headers }) => status === 201 && headers['idempotent-replayed'] === undefined,
        )
        assert.equal(fresh.length, 1)
        for (const answer of answers) assert.ok([201, 409].includes(answer.status), answer.text)
        assert.equal(stage.started, 1)
        assert.equal(await stage.written(), 1)
      }),
  },
]
