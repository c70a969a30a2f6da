/** The provider answers an owner whose lease is over: the owner gets LEASE_LOST, and the answer is not thrown away. */
import { randomUUID } from 'node:crypto'
import { type Delivery, notApplied } from '../../../src/index.ts'
import { tcpProxy } from '../../../tools/services/tcp-proxy.ts'
import { eventually } from '../../support/eventually.ts'
import { LEASE_MS, SCOPE } from '../../support/scenes/charge.ts'
import type { JobSetup } from '../../support/scenes/jobs.ts'
import { test } from './own-setup.ts'
import { sendingKey } from './sending-key.ts'

function latch() {
  const { promise: opened, resolve: open } = Promise.withResolvers<void>()
  return { open, opened }
}

/** `call` gets the number of the call, from 1. */
function charging(setup: JobSetup, delivery: Delivery, call: (nth: number) => Promise<{ readonly id: string }>) {
  const key = randomUUID()
  const operation = { scope: [...SCOPE, key], key, payload: null }
  const calls = { made: 0 }
  const run = (once = setup.once()) =>
    once.run(
      operation,
      (op) =>
        op.effect('charge', {
          request: null,
          delivery,
          settleAfterMs: 0,
          call: sendingKey(() => {
            calls.made += 1
            return call(calls.made)
          }),
          ...(delivery === 'reconciled' ? { reconcile: () => notApplied() } : {}),
        }),
      { leaseMs: LEASE_MS },
    )
  return { operation, calls, run }
}

test.concurrent('I5, I11: an answer that comes after its owner was replaced settles the unknown effect; the owner gets LEASE_LOST', async ({
  expect,
  setup,
}) => {
  const [called, answer] = [latch(), latch()]
  const { operation, calls, run } = charging(setup, 'at-most-once', async () => {
    called.open()
    await answer.opened
    return { id: 'ch_1' }
  })
  const late = expect(run()).rejects.toMatchObject({ code: 'LEASE_LOST' })
  await called.opened
  await setup.advance(LEASE_MS)
  await expect(run()).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN' })
  await late
  answer.open()
  const once = setup.once()
  await eventually('the answer has settled it', async () =>
    (await once.admin.history(operation)).some(({ event }) => event === 'resolved'),
  )
  expect(await run()).toMatchObject({ state: 'succeeded', value: { id: 'ch_1' } })
  expect(calls.made).toBe(1)
  const { rows } = await setup.admin.query('select actor, act from effectively_once.audit where subject like $1', [
    `${(await setup.admin.query('select id from effectively_once.operation where scope = $1', [JSON.stringify(operation.scope)])).rows[0].id}%`,
  ])
  expect(rows).toEqual([{ actor: 'effectively-once', act: 'effect.resolve' }])
})

test.concurrent('I5, I11: an owner that finds itself replaced when it stores its answer has the answer stored as proof, even if the clock went back', async ({
  expect,
  setup,
}) => {
  const { calls, run } = charging(setup, 'at-most-once', async () => {
    await setup.advance(LEASE_MS)
    await expect(run()).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN' })
    await setup.admin.query(`update effectively_once.operation set created_at = now() + interval '1 hour'`)
    return { id: 'ch_1' }
  })
  await expect(run()).rejects.toMatchObject({ code: 'LEASE_LOST' })
  await eventually('the answer has settled it', async () => {
    const outcome = await run().catch(() => undefined)
    return outcome?.state === 'succeeded' && outcome.value.id === 'ch_1'
  })
  expect(calls.made).toBe(1)
})

test.concurrent('I11, SC18: an answer that the database could not take before the lease was over is stored when it is back', async ({
  expect,
  setup,
}) => {
  const proxy = await tcpProxy({ target: { port: Number(new URL(setup.url).port) } })
  const { calls, run } = charging(setup, 'at-most-once', async () => {
    proxy.refuse()
    proxy.cut()
    return { id: 'ch_1' }
  })
  const pool = { connectionString: proxy.through(setup.url) }
  const late = run(setup.once(pool, { answerTimeoutMs: 60_000, acquireTimeoutMs: 60_000 }))
  await expect(late).rejects.toMatchObject({ code: 'LEASE_LOST' })
  await setup.advance(LEASE_MS)
  await expect(run()).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN' })
  await proxy.pass()
  await eventually('the answer has settled it', async () => {
    const outcome = await run().catch(() => undefined)
    return outcome?.state === 'succeeded' && outcome.value.id === 'ch_1'
  })
  expect(calls.made).toBe(1)
  await proxy.close()
})

test.concurrent('I11: if the successor called again after a wrong "not applied", the late answer waits for a person', async ({
  expect,
  setup,
}) => {
  const [called, answer] = [latch(), latch()]
  const { calls, operation, run } = charging(setup, 'reconciled', async (nth) => {
    if (nth > 1) return { id: 'ch_2' }
    called.open()
    await answer.opened
    return { id: 'ch_1' }
  })
  const late = expect(run()).rejects.toMatchObject({ code: 'LEASE_LOST' })
  await called.opened
  await setup.advance(LEASE_MS)
  expect(await run()).toMatchObject({ state: 'succeeded', value: { id: 'ch_2' } })
  await late
  answer.open()
  const once = setup.once()
  const listed = async () =>
    (await once.admin.unaccounted()).filter(({ scope }) => scope === JSON.stringify(operation.scope))
  await eventually('it is listed', async () => (await listed()).length > 0)
  expect(await listed()).toMatchObject([{ effect: 'charge', applied: true }])
  expect(await run()).toMatchObject({ value: { id: 'ch_2' }, replayed: true })
  expect(calls.made).toBe(2)
})

test.concurrent('I11: the late answer ends the attempts of a successor whose own call did nothing; there is no second charge', async ({
  expect,
  setup,
}) => {
  const [called, answer] = [latch(), latch()]
  const { calls, operation, run } = charging(setup, 'reconciled', async (nth) => {
    if (nth === 1) {
      called.open()
      await answer.opened
      return { id: 'ch_1' }
    }
    answer.open()
    const once = setup.once()
    await eventually('the former answer has settled it', async () =>
      (await once.admin.history(operation)).some(({ event }) => event === 'resolved'),
    )
    throw Object.assign(new Error('too many requests'), { status: 429 })
  })
  const late = expect(run()).rejects.toMatchObject({ code: 'LEASE_LOST' })
  await called.opened
  await setup.advance(LEASE_MS)
  expect(await run()).toMatchObject({ state: 'succeeded', value: { id: 'ch_1' } })
  await late
  expect(calls.made).toBe(2)
  const listed = (await setup.once().admin.unaccounted()).filter(
    ({ scope }) => scope === JSON.stringify(operation.scope),
  )
  expect(listed).toMatchObject([{ effect: 'charge', applied: false }])
})

test.concurrent('I10, I11: keyed: the answer to the former call is that of the call which its successor is making', async ({
  expect,
  setup,
}) => {
  const [called, answer] = [latch(), latch()]
  const { calls, operation, run } = charging(setup, 'keyed', async (nth) => {
    if (nth === 1) {
      called.open()
      await answer.opened
    } else {
      answer.open()
      const once = setup.once()
      await eventually('the former answer has settled it', async () =>
        (await once.admin.history(operation)).some(({ event }) => event === 'resolved'),
      )
    }
    return { id: 'ch_1' }
  })
  const late = expect(run()).rejects.toMatchObject({ code: 'LEASE_LOST' })
  await called.opened
  await setup.advance(LEASE_MS)
  expect(await run()).toMatchObject({ state: 'succeeded', value: { id: 'ch_1' } })
  await late
  expect(calls.made).toBe(2)
  expect(
    (await setup.once().admin.unaccounted()).filter(({ scope }) => scope === JSON.stringify(operation.scope)),
  ).toEqual([])
})
