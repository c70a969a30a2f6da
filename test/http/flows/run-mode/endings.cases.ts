/** How a handler in steps can end, and which answers are stored. */
import assert from 'node:assert/strict'
import { eventually } from '../../../support/eventually.ts'
import { answered, CREATED, type RunScenario, staged } from './stage.ts'

export const endingScenarios: readonly RunScenario[] = [
  {
    name: 'R09, R15, I3: effect, step and answer happen once, and a repeat gets the stored answer',
    run: (adapter, world) =>
      staged(
        adapter,
        world,
        async (call, stage) => {
          await stage.charge(call)
          await stage.book(call)
          return CREATED
        },
        async (stage) => {
          const first = await stage.post()
          const again = await stage.post()
          assert.equal(first.status, 201)
          assert.equal(again.status, 201)
          assert.equal(again.text, first.text)
          assert.equal(again.headers['idempotent-replayed'], 'true')
          assert.deepEqual([stage.started, stage.calls.length, await stage.written()], [1, 1, 1])
        },
      ),
  },
  {
    name: 'I12: a retry gets the failure of a step that the handler caught, and repeats one that it threw after an alert',
    run: (adapter, world) =>
      staged(
        adapter,
        world,
        async (call, stage) => {
          const failsFirst = (name: string) =>
            call.once.op.transaction(name, async ({ tx }) => {
              await world.write(tx, stage.name)
              if (stage.started === 1) throw new Error(name)
            })
          const caught = await failsFirst('caught').catch((error: Error) => error.message)
          try {
            await failsFirst('thrown')
          } finally {
            const alert = () => stage.calls.push('alert')
            await call.once.op.effect('alert', { request: null, delivery: 'at-least-once', call: alert })
          }
          return { status: 201, body: String(caught) }
        },
        async (stage) => {
          assert.equal((await stage.post()).status, 500)
          const { status, text } = await stage.post()
          assert.deepEqual([status, text, stage.calls.length, await stage.written()], [201, 'caught', 1, 1])
        },
      ),
  },
  {
    name: 'R13: a final refusal is stored, also the one that a provider gave',
    run: (adapter, world) =>
      staged(
        adapter,
        world,
        async (call, stage) => {
          const refused = await stage
            .charge(call, () => {
              throw answered(402)
            })
            .then(() => undefined)
            .catch((error: Error) => error)
          return refused?.name === 'EffectRefused' ? { status: 402, body: 'declined' } : CREATED
        },
        async (stage) => {
          assert.equal((await stage.post()).status, 402)
          const again = await stage.post()
          assert.equal(again.status, 402)
          assert.equal(again.text, 'declined')
          assert.equal(again.headers['idempotent-replayed'], 'true')
          assert.equal(stage.calls.length, 1)
        },
      ),
  },
  {
    name: "R13: a provider's refusal that the handler does not catch is a stored 402",
    run: (adapter, world) =>
      staged(
        adapter,
        world,
        async (call, stage) => {
          await stage.charge(call, () => {
            throw answered(402)
          })
          return CREATED
        },
        async (stage) => {
          const [first, again] = [await stage.post(), await stage.post()]
          assert.deepEqual([first.status, first.headers['idempotency-recorded']], [402, 'true'])
          assert.deepEqual([again.status, again.text, again.headers['idempotent-replayed']], [402, first.text, 'true'])
          assert.equal(stage.started, 1)
        },
      ),
  },
  {
    name: 'an error after a caught refusal leaves the operation open',
    run: (adapter, world) =>
      staged(
        adapter,
        world,
        async (call, stage) => {
          const declined = () => {
            throw answered(402)
          }
          await stage.charge(call, declined).catch(() => {})
          if (stage.started === 1) throw new Error('the stock was not given back')
          return { status: 409, body: 'declined' }
        },
        async (stage) => assert.deepEqual([(await stage.post()).status, (await stage.post()).status], [500, 409]),
      ),
  },
  {
    name: 'a 5xx leaves the operation open with Retry-After, and the repeat continues after the last finished step',
    run: (adapter, world) =>
      staged(
        adapter,
        world,
        async (call, stage) => {
          await stage.charge(call)
          if (stage.started === 1) return { status: 502, body: 'down' }
          await stage.book(call)
          return CREATED
        },
        async (stage) => {
          const first = await stage.post()
          assert.equal(first.status, 502)
          assert.equal(first.text, 'down')
          assert.equal(first.headers['retry-after'], '1')
          const again = await stage.post()
          assert.equal(again.status, 201)
          assert.equal(again.headers['idempotent-replayed'], undefined)
          assert.deepEqual([stage.started, stage.calls.length, await stage.written()], [2, 1, 1])
          assert.equal((await stage.post()).headers['idempotent-replayed'], 'true')
        },
      ),
  },
  {
    name: 'a handler that closes the connection instead of answering has ended, and the repeat continues',
    needs: 'cut',
    run: (adapter, world) =>
      staged(
        adapter,
        world,
        async (call, stage) => {
          await stage.charge(call)
          return stage.started === 1 ? { ...CREATED, as: 'cut' } : CREATED
        },
        async (stage) => {
          await assert.rejects(stage.post(), { code: 'ECONNRESET' })
          await eventually('the repeat goes on', async () => (await stage.post()).status === 201)
          assert.deepEqual([stage.started, stage.calls.length], [2, 1])
        },
        { onError: () => {}, timeoutMs: 3_600_000 },
      ),
  },
  {
    name: 'a refusal that does not depend on the operation is not stored, and the repeat runs',
    run: (adapter, world) =>
      staged(
        adapter,
        world,
        async (call, stage) => {
          if (stage.started === 1) return { status: 429, headers: [['retry-after', '7']], body: 'slow down' }
          await stage.charge(call)
          return CREATED
        },
        async (stage) => {
          const first = await stage.post()
          assert.deepEqual([first.status, first.headers['retry-after'], first.text], [429, '7', 'slow down'])
          const again = await stage.post()
          assert.equal(again.status, 201)
          assert.equal(again.headers['idempotent-replayed'], undefined)
          assert.deepEqual([stage.started, stage.calls.length], [2, 1])
        },
      ),
  },
  {
    name: 'a refusal that is not stored says whether a call or transaction came before it',
    run: (adapter, world) =>
      staged(
        adapter,
        world,
        async (call, stage) => {
          await call.once.op.memo('now', () => 1)
          if (stage.started === 2) await stage.charge(call)
          return { status: 403, headers: [], body: 'no' }
        },
        async (stage) => {
          const recorded = async () => (await stage.post()).headers['idempotency-recorded']
          assert.deepEqual([await recorded(), await recorded(), await recorded()], [undefined, 'partly', 'partly'])
        },
      ),
  },
  {
    name: 'after its time the answer is gone, and the key stays taken',
    run: (adapter, world) =>
      staged(
        adapter,
        world,
        async (call, stage) => {
          await stage.charge(call)
          return CREATED
        },
        async (stage) => {
          assert.equal((await stage.post()).status, 201)
          await world.advance(60_001)
          const gone = await stage.post()
          assert.equal(gone.status, 409)
          assert.equal(gone.json()['code'], 'RESULT_UNAVAILABLE')
          assert.equal(gone.json()['operation_state'], 'completed')
          assert.equal(stage.started, 1)
        },
        { responseRetentionMs: 60_000 },
      ),
  },
  {
    name: 'after the retention the key works again',
    run: (adapter, world) =>
      staged(
        adapter,
        world,
        async (call, stage) => {
          await stage.book(call)
          return CREATED
        },
        async (stage) => {
          await stage.post()
          await world.advance(60_001)
          const again = await stage.post()
          assert.deepEqual([again.status, again.headers['idempotent-replayed']], [201, undefined])
          assert.equal(await stage.written(), 2)
        },
        { retentionMs: 60_000 },
      ),
  },
  {
    name: 'an answer that cannot be kept goes out as it is, because the work is done; it is reported, and a repeat learns that it is completed',
    run: (adapter, world) => {
      const reported: unknown[] = []
      return staged(
        adapter,
        world,
        async (call, stage) => {
          await stage.charge(call)
          return { status: 200, headers: [['content-type', 'text/event-stream']], body: 'data: 1\n\n', as: 'stream' }
        },
        async (stage) => {
          const first = await stage.post()
          assert.deepEqual([first.status, first.text], [200, 'data: 1\n\n'])
          const again = await stage.post()
          assert.deepEqual([again.status, again.json()['code']], [409, 'RESULT_UNAVAILABLE'])
          assert.deepEqual([stage.started, reported], [1, ['RESPONSE_NOT_STORABLE']])
        },
        { responseBytesMax: 8, onError: (error) => reported.push((error as { code?: string }).code) },
      )
    },
  },
]
