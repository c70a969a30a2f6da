/** The facts that callers get with an answer: the address of a job, the retention, the resource, a weak key. */
import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { rejected } from '../../../../src/index.ts'
import { eventually } from '../../../support/eventually.ts'
import type { Call, Reply } from '../../../support/http/adapter.ts'
import { type Answered, send } from '../../../support/http/client.ts'
import { assertProblem, assertReplay, created, DAY_MS, json, type Scenario, staged } from './stage.ts'

const daysOf = ({ headers }: Answered) => Math.round((Number(headers['idempotency-retention']) * 1_000) / DAY_MS)

const acceptScenario = (mode: 'atomic' | 'run'): Scenario => ({
  name: `R56, T3: the first caller of a job gets 202 and an address at which only its tenant reads the result (${mode})`,
  run(adapter, world) {
    const kind = world.once.define(`report-${randomUUID()}`, {
      // Another scenario gives this `once` an encrypted route.
      encryption: null,
      handler: (_op, { rows }: { rows: number }) => (rows > 0 ? { rows, resource: '/reports/7' } : rejected('empty')),
    })
    const handler = async ({ once, body }: Call<never>): Promise<Reply> => {
      const job = await once.accept(kind as never, JSON.parse(await body()))
      return json(202, job, [['location', job.location]])
    }
    const routes = () => [{ path: '/orders', options: { mode, statusPath: '/operations' }, handler: handler as never }]
    return staged(adapter, world, { routes }, async (stage) => {
      const first = await stage.post({ body: '{"rows":3}' })
      assert.equal(first.status, 202, first.text)
      assertReplay(first, await stage.post({ body: '{"rows":3}' }))
      const empty = await stage.post({ body: '{"rows":0}', key: randomUUID() })
      const ask = ({ headers }: Answered, tenant = 'acme') =>
        send(stage.port, { method: 'GET', path: String(headers.location), tenant })
      assert.equal((await ask(first)).json()['state'], 'in-progress')
      assert.equal((await ask(first, 'other')).status, 404)

      const worker = world.once.worker({ kinds: [kind] })
      await worker.start()
      const isDone = async (accepted: Answered) => (await ask(accepted)).json()['state'] === 'completed'
      try {
        await eventually('the jobs are done', async () => (await isDone(first)) && (await isDone(empty)))
      } finally {
        await worker.stop()
      }
      const headers = { 'content-type': 'application/json', 'cache-control': 'no-store' }
      assert.deepEqual((await ask(first)).json(), {
        operation_ref: first.json()['operation_ref'],
        state: 'completed',
        resource: '/reports/7',
        result: { status: 200, headers, body: { rows: 3, resource: '/reports/7' } },
      })
      assert.deepEqual((await ask(empty)).json()['result'], { status: 422, headers, body: 'empty' })
      const foreign = await ask(first, 'other')
      assert.deepEqual([foreign.status, foreign.json()['result']], [404, undefined])
    })
  },
})

export const usableScenarios: readonly Scenario[] = [
  acceptScenario('atomic'),
  acceptScenario('run'),
  {
    name: 'R53, R55: each answer states the rest of the retention, and after the replay window the named resource',
    run: (adapter, world) =>
      staged(
        adapter,
        world,
        {
          options: { retentionMs: 10 * DAY_MS, responseRetentionMs: 3 * DAY_MS },
          reply: ({ once: { resource } }) => resource('order:7').then(created),
        },
        async (stage) => {
          assert.equal((await stage.post()).headers['idempotency-retention'], '864000')
          await world.advance(2 * DAY_MS)
          assert.equal(daysOf(await stage.post()), 8)
          await world.advance(2 * DAY_MS)
          const late = await stage.post()
          assertProblem(late, 409, 'RESULT_UNAVAILABLE')
          assert.deepEqual([daysOf(late), late.json()['resource']], [6, 'order:7'])
        },
      ),
  },
  {
    name: "R54: weakKeys: 'refuse' answers 400 before the handler starts, and lets natural keys through",
    run: (adapter, world) =>
      staged(adapter, world, { options: { weakKeys: 'refuse' } }, async (stage) => {
        for (const key of ['1', '2026-12-25']) {
          const answer = await stage.post({ key })
          assertProblem(answer, 400, 'IDEMPOTENCY_KEY_INVALID', {
            retryable: false,
            safeNewKey: true,
            state: 'not-started',
          })
          assert.equal(answer.json()['reason'], 'weak')
        }
        assert.equal(stage.started, 0)
        assert.equal((await stage.post({ key: 'invoice:8812', tenant: stage.name })).status, 201)
      }),
  },
]
