/** Leases that run out, or do not, by the real clock: owners that are slow, stopped, blocked or cut off, and wrong clocks. */
import { randomUUID } from 'node:crypto'
import { describe, expect } from 'vitest'
import { identify } from '../../../src/domain/operation/identity.ts'
import { tcpProxy } from '../../../tools/services/tcp-proxy.ts'
import { eventually } from '../../support/eventually.ts'
import type { JobAnswer } from '../../support/processes/job.ts'
import { type Charge, chargeAndBook, defineCharge, LEASE_MS, SCOPE } from '../../support/scenes/charge.ts'
import type { JobSetup } from '../../support/scenes/jobs.ts'
import { endLease } from '../../support/tables.ts'
import { startJobChild, stateOf } from './child.ts'
import { test } from './own-setup.ts'

const BEFORE_CALL = JSON.stringify({ step: 'http.post', nth: 1 })

const chargeOf = (delivery: Charge['delivery'] = 'keyed'): Charge => ({ reference: randomUUID(), delivery })
const operationOf = (charge: Charge) => ({ scope: SCOPE, key: charge.reference, payload: charge })
const posts = (setup: JobSetup, { reference }: Charge) =>
  setup.provider.requests().filter((request) => request.method === 'POST' && request.reference === reference)
const isHeld = (setup: JobSetup, { reference }: Charge) =>
  setup.provider.waitFor(({ held }) => held.some((request) => request.reference === reference), { timeoutMs: 60_000 })

/** Operations that are not finished. */
async function unfinishedRows(
  setup: JobSetup,
): Promise<readonly { readonly state: string; readonly claims: number; readonly isLeased: boolean }[]> {
  const { rows } = await setup.admin.query(
    `select state, claims, coalesce(lease_until > clock_timestamp(), false) as "isLeased"
     from effectively_once.operation where state in ('processing', 'unknown', 'parked') order by created_at`,
  )
  return rows
}

/** One effect, one booking, one message. */
async function expectOnce(setup: JobSetup, charge: Charge): Promise<void> {
  expect(setup.provider.count(charge.reference)).toBe(1)
  expect(await setup.booked(charge.reference)).toHaveLength(1)
  expect(await setup.messages(charge.reference)).toBe(1)
}

describe.concurrent('owners that go on', () => {
  test('SC6: a slow handler stays alone past several lease lengths', async ({ setup }) => {
    const once = setup.once()
    const charge = chargeOf()
    setup.provider.fault({ kind: 'heldBefore', reference: charge.reference })
    const leases = new Set<string>()
    const running = once.run(operationOf(charge), (op) => chargeAndBook(op, setup.at, charge, { timeoutMs: 60_000 }), {
      leaseMs: LEASE_MS,
    })
    await isHeld(setup, charge)
    const competitor = setup.once()
    await eventually('the lease has been renewed for several of its lengths', async () => {
      const { rows } = await setup.admin.query(
        `select floor(extract(epoch from lease_until) * 1000 / $1)::text as length
         from effectively_once.operation where state = 'processing' and lease_until > clock_timestamp()`,
        [LEASE_MS],
      )
      for (const { length } of rows) leases.add(length)
      await expect(competitor.run(operationOf(charge), () => 'never')).rejects.toMatchObject({
        code: 'OPERATION_IN_PROGRESS',
      })
      return leases.size >= 2
    })
    setup.provider.release({ reference: charge.reference })
    expect(await running).toMatchObject({ state: 'succeeded', replayed: false })
    await expectOnce(setup, charge)
  }, 60_000)

  test('R12: a connection that dies silently costs no lease: the next renewal goes another way', async ({ setup }) => {
    const proxy = await tcpProxy({ target: { port: Number(new URL(setup.url).port) } })
    const once = setup.once({ connectionString: proxy.through(setup.url) })
    const dead = proxy.hold('job.renew')
    void dead.met.then(() => dead.disarm())
    try {
      const running = once.run(
        { scope: 'dead-connection', key: randomUUID(), payload: null },
        async (op) => {
          const { rows } = await setup.admin.query(
            `select id, lease_until from effectively_once.operation where scope = '["dead-connection"]'`,
          )
          await eventually('the lease is renewed, or lost', async () => {
            const renewed = `select from effectively_once.operation where id = $1 and lease_until > $2::timestamptz + interval '1 s'`
            const { rowCount } = await setup.admin.query(renewed, [rows[0].id, rows[0].lease_until])
            return rowCount === 1 || op.signal.aborted
          })
          return 'renewed'
        },
        { leaseMs: 6_000 },
      )
      expect(await running).toMatchObject({ value: 'renewed' })
      expect(dead.count).toBe(1)
    } finally {
      await proxy.close()
    }
  }, 60_000)

  test('SC7, SC47, B21, I5: an owner that is stopped beyond its lease finds itself replaced and stores nothing', async ({
    setup,
  }) => {
    const charge = chargeOf()
    const stopped = await startJobChild(setup, { STOP_AT: BEFORE_CALL })
    const answers: JobAnswer[] = []
    stopped.send({ act: 'kind', charge }, (answer) => answers.push(answer))
    await eventually('the owner stands still', async () => (await stateOf(stopped)) === 'T')
    const once = setup.once()
    const kind = defineCharge(once, setup.at)
    const worker = once.worker({ kinds: [kind], pollMs: 100 })
    await worker.start()
    await eventually('the successor has finished', async () => (await setup.booked(charge.reference)).length === 1)
    await worker.stop()
    const outcome = await kind.run(operationOf(charge))
    stopped.process.kill('SIGCONT')
    await eventually('the late owner has an answer', () => answers.length > 0)
    // It may find its successor's outcome, and has none of its own.
    const [late] = answers
    if (late?.error === undefined) expect(late).toMatchObject({ value: outcome.value, replayed: true })
    else expect(late.error).toBe('LEASE_LOST')
    expect(new Set(posts(setup, charge).map(({ key }) => key)).size).toBe(1)
    await expectOnce(setup, charge)
    // The process is as good as before.
    expect(await stopped.ask({ act: 'kind', charge })).toMatchObject({ value: outcome.value, replayed: true })
    await stopped.stop()
  }, 90_000)

  test('SC7, I5: an owner whose event loop was blocked beyond its lease makes no further call and gets LEASE_LOST', async ({
    setup,
  }) => {
    const charge = chargeOf()
    const blocked = await startJobChild(setup)
    await blocked.ask({ act: 'start', charge })
    const answers: JobAnswer[] = []
    blocked.send({ act: 'blocks', charge }, (answer) => answers.push(answer))
    await eventually('it has claimed', async () =>
      (await unfinishedRows(setup)).some(({ claims, isLeased }) => isLeased && claims === 1),
    )
    const successor = await startJobChild(setup)
    successor.send({ act: 'work', charge }, () => {})
    await eventually('it is told', () => answers.some(({ error }) => error === 'LEASE_LOST'))
    await eventually('the work is done', async () => (await setup.booked(charge.reference)).length === 1)
    expect(posts(setup, charge)).toHaveLength(1)
    await expectOnce(setup, charge)
    await Promise.all([blocked.stop(), successor.stop()])
  }, 60_000)

  test('B21, B25, I5: an owner that is cut off has aborted by itself before another owner goes on', async ({
    setup,
  }) => {
    const { port } = new URL(setup.url)
    const proxy = await tcpProxy({ target: { port: Number(port) } })
    const charge = chargeOf()
    const { promise: isStarted, resolve: started } = Promise.withResolvers<void>()
    let signal: AbortSignal | undefined
    const cutOff = setup.once(
      { connectionString: proxy.through(setup.url), connectionTimeoutMillis: 1_000 },
      { answerTimeoutMs: 1_000, acquireTimeoutMs: 1_000 },
    )
    const late = cutOff.run(
      operationOf(charge),
      async (op) => {
        signal = op.signal
        started()
        await new Promise((resolve) => op.signal.addEventListener('abort', resolve, { once: true }))
        return await chargeAndBook(op, setup.at, charge)
      },
      { leaseMs: 3_000 },
    )
    const told = late.then(
      () => 'an outcome',
      (error: unknown) => (error as { code?: string }).code,
    )
    await isStarted
    proxy.silence()
    proxy.refuse()
    let wasAborted: boolean | undefined
    const outcome = await setup.once().run(
      operationOf(charge),
      (op) => {
        wasAborted = signal?.aborted
        return chargeAndBook(op, setup.at, charge)
      },
      { whenInProgress: 'wait', waitMs: 60_000 },
    )
    expect(wasAborted).toBe(true)
    expect(outcome).toMatchObject({ state: 'succeeded', replayed: false })
    expect(await told).toBe('LEASE_LOST')
    expect(posts(setup, charge)).toHaveLength(1)
    await expectOnce(setup, charge)
    await proxy.close()
  }, 90_000)

  test.for([300_000, 3_600_000])(
    'SC57, T12, I14: processes whose clocks are %s ms wrong neither take a held lease nor lose their own',
    async (shiftMs, { setup }) => {
      const [ahead, behind] = await Promise.all([
        startJobChild(setup, { SHIFT_MS: String(shiftMs) }),
        startJobChild(setup, { SHIFT_MS: String(-shiftMs) }),
      ])
      for (const [owner, competitor] of [
        [ahead, behind],
        [behind, ahead],
      ] as const) {
        const charge = chargeOf()
        setup.provider.fault({ kind: 'heldBefore', reference: charge.reference })
        const running = owner.ask({ act: 'run', charge })
        await isHeld(setup, charge)
        // Longer than a lease: the competitor asks until the owner has renewed twice.
        const fences = new Set<string>()
        await eventually('the lease was renewed', async () => {
          expect(await competitor.ask({ act: 'run', charge })).toMatchObject({ error: 'OPERATION_IN_PROGRESS' })
          const { rows } = await setup.admin.query(
            `select lease_until::text from effectively_once.operation where state = 'processing'`,
          )
          for (const { lease_until } of rows) fences.add(lease_until)
          return fences.size >= 3
        })
        const waiting = competitor.ask({ act: 'run', charge, waits: true })
        setup.provider.release({ reference: charge.reference })
        expect(await running).toMatchObject({ replayed: false })
        expect(await waiting).toMatchObject({ replayed: true })
        await expectOnce(setup, charge)
      }
      await Promise.all([ahead.stop(), behind.stop()])
    },
  )

  test.for([300_000, -300_000])(
    'SC57, SC3: a process whose clock is %s ms wrong takes a dead owner’s operation over, once its lease is over',
    async (shiftMs, { setup }) => {
      const charge = chargeOf()
      const dead = await startJobChild(setup, { KILL_AT: BEFORE_CALL, SHIFT_MS: String(-shiftMs) })
      dead.send({ act: 'kind', charge }, () => {})
      await dead.gone
      await endLease(setup.admin, identify(SCOPE, charge.reference).id, 1)
      const successor = await startJobChild(setup, { SHIFT_MS: String(shiftMs) })
      expect(await successor.ask({ act: 'kind', charge, waits: true })).toMatchObject({ replayed: false })
      await expectOnce(setup, charge)
      await successor.stop()
    },
  )
})
