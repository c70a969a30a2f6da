/** A repeat that comes while the owner of the operation works, or has stopped working. */
import assert from 'node:assert/strict'
import { eventually } from '../../../support/eventually.ts'
import { type Answered, send } from '../../../support/http/client.ts'
import { Latch } from '../../../support/http/latch.ts'
import { besideOwner, CREATED, hangUp, type RunScenario, staged } from './stage.ts'

/** Most work ends long before its lease of half a minute, so a repeat must not wait that long. */
const isSoon = ({ headers }: Answered): boolean => /^[1-5]$/.test(String(headers['retry-after']))

export const busyScenarios: readonly RunScenario[] = [
  {
    name: 'R10: while the owner works a repeat gets 409 with Retry-After, and another payload 422',
    run: (adapter, world) =>
      besideOwner(adapter, world, async (stage, first, goOn) => {
        const repeat = await stage.post()
        assert.equal(repeat.status, 409)
        assert.ok(isSoon(repeat))
        assert.equal((await stage.post({ body: '{"amount":1}' })).status, 422)
        goOn()
        assert.equal((await first).status, 201)
      }),
  },
  {
    name: 'R10: if the route waits, a repeat waits for the owner and gets its answer',
    run: (adapter, world) =>
      besideOwner(
        adapter,
        world,
        async (stage, first, goOn) => {
          const waiting = [stage.post(), stage.post()]
          assert.equal((await stage.post({ body: '{"amount":1}' })).status, 422)
          goOn()
          assert.equal((await first).status, 201)
          for (const again of await Promise.all(waiting)) {
            assert.deepEqual([again.status, again.headers['idempotent-replayed']], [201, 'true'])
          }
          assert.deepEqual([stage.started, stage.calls.length], [1, 1])
        },
        { whenInProgress: 'wait' },
      ),
  },
  {
    name: 'with accept a repeat gets 202, and the status resource returns the result in the end',
    run: (adapter, world) =>
      besideOwner(
        adapter,
        world,
        async (stage, first, goOn) => {
          const repeat = await stage.post()
          assert.equal(repeat.status, 202)
          assert.ok(isSoon(repeat))
          const path = repeat.headers.location ?? ''
          const running = await send(stage.port, { method: 'GET', path })
          assert.equal(running.json()['state'], 'in-progress')
          assert.ok(isSoon(running))
          goOn()
          assert.equal((await first).status, 201)
          const done = await send(stage.port, { method: 'GET', path })
          assert.equal(done.json()['state'], 'completed')
        },
        { whenInProgress: 'accept', statusPath: '/operations' },
      ),
  },
  {
    name: 'a caller that hangs up changes nothing: the work is done, and the repeat gets its answer',
    run: (adapter, world) => {
      const latch = new Latch()
      return staged(
        adapter,
        world,
        async (call, stage) => {
          await stage.charge(call)
          await latch.wait()
          await stage.book(call)
          return CREATED
        },
        async (stage) => {
          const caller = hangUp(stage.port, stage.key)
          await latch.reached
          caller.destroy()
          latch.open()
          await eventually('the answer is stored', async () => (await stage.post()).status === 201)
          assert.equal((await stage.post()).headers['idempotent-replayed'], 'true')
          assert.deepEqual([stage.started, stage.calls.length, await stage.written()], [1, 1, 1])
        },
      )
    },
  },
  {
    name: 'I5: when the lease is over a repeat takes over after the finished steps, and the old owner stores nothing',
    run: (adapter, world) => {
      const latch = new Latch()
      return staged(
        adapter,
        world,
        async (call, stage) => {
          const owner = stage.started
          await stage.charge(call)
          if (owner === 1) await latch.wait()
          await stage.book(call)
          return { ...CREATED, body: JSON.stringify({ owner }) }
        },
        async (stage) => {
          const first = stage.post()
          await latch.reached
          await world.advance(3_600_000)
          const second = await stage.post()
          assert.deepEqual([second.status, second.text], [201, '{"owner":2}'])
          latch.open()
          const late = await first
          assert.deepEqual([late.status, late.json()['code']], [503, 'LEASE_LOST'])
          assert.equal((await stage.post()).text, second.text)
          assert.deepEqual([stage.started, stage.calls.length, await stage.written()], [2, 1, 1])
        },
      )
    },
  },
]
