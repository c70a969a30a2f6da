/** Effects whose answer never came, as a caller of the route sees them. */
import assert from 'node:assert/strict'
import { found, notApplied, stillUnknown } from '../../../../src/index.ts'
import { send } from '../../../support/http/client.ts'
import { answered, CREATED, type RunScenario, staged } from './stage.ts'

export const unknownScenarios: readonly RunScenario[] = [
  {
    name: 'R16: a lost answer of the provider is asked for again with the same key',
    run: (adapter, world) =>
      staged(
        adapter,
        world,
        async (call, stage) => {
          await stage
            .charge(call, (attempt) => {
              if (attempt === 1) throw answered(500)
              return { id: 1 }
            })
            .catch(() => {})
          return CREATED
        },
        async (stage) => {
          // The handler swallows the failure and answers 201; that must not become the outcome.
          assert.ok((await stage.post()).status >= 500)
          assert.equal((await stage.post()).status, 201)
          assert.equal(stage.calls.length, 2)
          assert.equal(new Set(stage.calls).size, 1)
        },
      ),
  },
  {
    name: 'R16: a call without an answer that the handler lets through gives 503, and the same request continues',
    run: (adapter, world) =>
      staged(
        adapter,
        world,
        async (call, stage) => {
          await stage.charge(call, (attempt) => {
            if (attempt === 1) throw new TypeError('fetch failed')
            return { id: 1 }
          })
          return CREATED
        },
        async (stage) => {
          const first = await stage.post()
          assert.deepEqual([first.status, first.headers['retry-after']], [503, '1'])
          assert.equal(first.json()['code'], 'TOO_BUSY')
          assert.equal((await stage.post()).status, 201)
          assert.equal(new Set(stage.calls).size, 1)
        },
      ),
  },
  {
    name: 'I11: an unknown effect that the handler lets through gives OUTCOME_UNKNOWN at once',
    run: (adapter, world) =>
      staged(
        adapter,
        world,
        async (call) => {
          await call.once.op.effect('send', {
            request: null,
            delivery: 'at-most-once',
            call: () => {
              throw answered(500)
            },
          })
          return CREATED
        },
        async (stage) => {
          const answer = await stage.post()
          assert.deepEqual([answer.status, answer.json()['code']], [409, 'OUTCOME_UNKNOWN'])
        },
      ),
  },
  {
    name: 'I11: an unknown effect gives OUTCOME_UNKNOWN without Retry-After until it is resolved',
    run: (adapter, world) =>
      staged(
        adapter,
        world,
        async (call, stage) => {
          await call.once.op
            .effect('send', {
              request: null,
              delivery: 'at-most-once',
              reconcile: () => stillUnknown(),
              call: (_request, { idempotencyKey }) => {
                stage.calls.push(idempotencyKey)
                throw answered(500)
              },
            })
            .catch(() => {})
          return CREATED
        },
        async (stage) => {
          for (let attempt = 0; attempt < 2; attempt++) {
            const answer = await stage.post()
            assert.equal(answer.status, 409)
            assert.equal(answer.headers['retry-after'], undefined)
            const problem = answer.json()
            assert.equal(problem['code'], 'OUTCOME_UNKNOWN')
            assert.equal(problem['retryable'], false)
            assert.equal(problem['safe_new_key'], false)
            const status = await send(stage.port, {
              method: 'GET',
              path: `/operations/${String(problem['operation_ref'])}`,
            })
            assert.equal(status.json()['state'], 'unknown')
          }
          assert.equal(stage.calls.length, 1)
          const proof = { actor: 'a person', reason: 'it is in the book' }
          const resolved = await world.once.admin.resolve(
            { providerKey: stage.calls[0] ?? '' },
            found({ id: 7 }),
            proof,
          )
          assert.equal(resolved, 'resolved')
          assert.equal((await stage.post()).status, 201)
          assert.equal(stage.calls.length, 1)
        },
      ),
  },
  {
    name: 'B17: the first answer to an unknown effect is the own 5xx of the handler, a later one reports the state of the operation',
    run: (adapter, world) =>
      staged(
        adapter,
        world,
        async (call, stage) => {
          const sent = await call.once.op
            .effect('send', {
              request: null,
              delivery: 'at-most-once',
              reconcile: () => stillUnknown(),
              call: (_request, { idempotencyKey }) => {
                stage.calls.push(idempotencyKey)
                throw answered(500)
              },
            })
            .then(() => true)
            .catch(() => false)
          return sent ? CREATED : { status: 502, body: 'no answer' }
        },
        async (stage) => {
          const first = await stage.post()
          assert.deepEqual([first.status, first.text, first.headers['retry-after']], [502, 'no answer', undefined])
          for (let tries = 0; tries < 2; tries++) {
            const later = await stage.post()
            assert.deepEqual([later.status, later.headers['retry-after']], [409, undefined])
            assert.equal(later.json()['code'], 'OUTCOME_UNKNOWN')
          }
          assert.equal(stage.calls.length, 1)
        },
      ),
  },
  {
    name: 'an operation that is proven not applied reports that, and that a new key is safe',
    run: (adapter, world) =>
      staged(
        adapter,
        world,
        async (call, stage) => {
          await stage.charge(call, () => {
            throw answered(503)
          })
          return CREATED
        },
        async (stage) => {
          assert.ok((await stage.post()).status >= 500)
          const [open] = await world.once.admin
            .unfinished({ states: ['processing'], limit: 1_000 })
            .then((jobs) => jobs.slice(-1))
          const act = { actor: 'a person', reason: 'the order was cancelled at the provider' }
          assert.equal(
            await world.once.admin.resolve({ id: open?.id ?? '', wholeOperation: true }, notApplied(), act),
            'resolved',
          )
          const answer = await stage.post()
          assert.equal(answer.status, 409)
          assert.equal(answer.json()['code'], 'NOT_APPLIED')
          assert.equal(answer.json()['safe_new_key'], true)
        },
      ),
  },
]
