/** A job finishes the request of a route. test/http/flows/finish-by-job.test.ts has the cases that do not depend on the framework. */
import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import type { LiveOp } from '../../../../src/index.ts'
import type { Adapter } from '../../../support/http/adapter.ts'
import type { World } from '../scenarios/stage.ts'
import { ORDER, type RunScenario, staged } from './stage.ts'

export const finishScenarios: readonly RunScenario[] = [
  {
    name: 'I3: the job of a route finishes a failed request with its body, and a late retry gets the response',
    async run<Tx>(adapter: Adapter, world: World<Tx>) {
      const name = `order-${randomUUID()}`
      const book = (op: LiveOp<Tx>) => op.transaction('book', ({ tx }) => world.write(tx, name))
      const job = world.once.define(name, { handler: (op, order: unknown) => book(op).then(() => order) })
      const worker = world.once.worker({ kinds: [job] })
      await staged(
        adapter,
        world,
        async (call) => {
          await book(call.once.op)
          throw new Error('down')
        },
        async (stage) => {
          assert.equal((await stage.post()).status, 500)
          await world.advance(5_000)
          await worker.start()
          await worker.drain()
          await worker.stop()
          const { status, text, headers } = await stage.post()
          assert.deepEqual([status, text, headers['idempotent-replayed']], [201, ORDER, 'true'])
          assert.deepEqual([stage.started, await world.count(name)], [1, 1])
          assert.equal((await stage.post({ body: '{"amount":1}' })).status, 422)
        },
        { finish: { job, payload: (_request, body) => body.json(), status: 201 } },
      )
    },
  },
]
