/**
 * Answers that get lost: each statement of a leased operation is carried out, its answer is dropped and the connection
 * reset. The operation has one outcome all the same, and everything it did was done once.
 */
import { randomUUID } from 'node:crypto'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { type TcpProxy, tcpProxy } from '../../../tools/services/tcp-proxy.ts'
import { eventually } from '../../support/eventually.ts'
import { type Charge, chargeAndBook, LEASE_MS, SCOPE } from '../../support/scenes/charge.ts'
import { type JobSetup, openJobs } from '../../support/scenes/jobs.ts'
import { startJobChild } from './child.ts'

let setup: JobSetup
let proxy: TcpProxy

beforeAll(async () => {
  setup = await openJobs()
  proxy = await tcpProxy({ target: { port: Number(new URL(setup.url).port) } })
})

afterAll(async () => {
  await proxy.close()
  await setup.close()
})

/** The steps of a run that succeeded with one call. A run that misses a time limit has statements that other runs never send. */
async function plainTrace(pipeline: boolean): Promise<readonly string[]> {
  let steps: readonly string[] = []
  await eventually('a run without a time-out', async () => {
    const child = await startJobChild(setup, { PIPELINE: pipeline ? '1' : '0' })
    const charge: Charge = { reference: randomUUID(), delivery: 'keyed' }
    const { replayed } = await child.ask({ act: 'run', charge })
    const { value } = await child.ask({ act: 'trace', charge })
    await child.stop()
    steps = (value as readonly { readonly step: string }[]).map(({ step }) => step)
    return replayed === false && steps.filter((step) => step.startsWith('http.')).length === 1
  })
  return steps
}

describe.each([
  ['pipelined', { pipeline: true }],
  ['default', { pipeline: false }],
])('%s pool', (_pool, config) => {
  test('SC8, SC48, B47, I1: the answer of any statement is lost: one outcome, and each step is done once', async () => {
    const steps = await plainTrace(config.pipeline)
    // A step is named by all the statements of ours in it; the last of them is the last to be answered.
    const names = steps.flatMap((step) => step.split('+').at(-1) ?? [])
    // Only a slow run renews its lease, so the runs below may never send the two statements of a renewal.
    const statements = [...new Set(names)].filter((name) => /^(job|operation|step)\.(?!renew|held)/.test(name))
    expect(statements.length).toBeGreaterThanOrEqual(4)
    for (const statement of statements) {
      const charge: Charge = { reference: randomUUID(), delivery: 'keyed' }
      const once = setup.once(
        { connectionString: proxy.through(setup.url), ...config },
        { answerTimeoutMs: 2_000, acquireTimeoutMs: 2_000 },
      )
      const run = () =>
        once.run(
          { scope: SCOPE, key: charge.reference, payload: charge },
          (op) => chargeAndBook(op, setup.at, charge),
          { leaseMs: LEASE_MS },
        )
      const fault = proxy.swallow(`effectively-once:${statement} `)
      void fault.met.then(() => fault.disarm())
      let told: unknown
      await eventually(`an outcome with ${statement} unanswered`, async () => {
        try {
          expect(await run()).toMatchObject({ state: 'succeeded' })
          return true
        } catch (error) {
          told = error
          // Every such error must be retryable.
          expect(error, statement).toMatchObject({ retryable: true })
          return false
        }
      }).catch((cause: unknown) => {
        throw new Error(`${statement}: ${String(told)}`, { cause })
      })
      expect(fault.count, `connections that sent ${statement}`).toBeGreaterThan(0)
      await fault.met
      expect(setup.provider.count(charge.reference), statement).toBe(1)
      expect(await setup.booked(charge.reference), statement).toHaveLength(1)
      expect(await setup.messages(charge.reference), statement).toBe(1)
    }
  }, 180_000)
})
