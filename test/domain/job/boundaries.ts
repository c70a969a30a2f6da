/** The boundaries at which the process of a leased operation may die, and the promises that hold afterwards. */
import { randomUUID } from 'node:crypto'
import { expect } from 'vitest'
import type { Delivery } from '../../../src/index.ts'
import type { DeathAt, StepName } from '../../support/crash/steps.ts'
import { eventually } from '../../support/eventually.ts'
import { type Charge, defineCharge, SCOPE } from '../../support/scenes/charge.ts'
import type { JobSetup } from '../../support/scenes/jobs.ts'
import { startJobChild } from './child.ts'

export const DELIVERIES: readonly Delivery[] = ['keyed', 'reconciled', 'at-most-once', 'at-least-once']

/** The statements and calls from the claim to the outcome, without look-ups and renewals, which come at any time. */
export async function boundaries(setup: JobSetup, delivery: Delivery): Promise<readonly DeathAt[]> {
  let trace: readonly StepName[] = []
  // On a busy machine the process can lose its lease or miss a time limit, and its trace is then incomplete.
  await eventually('a run without faults', async () => {
    const child = await startJobChild(setup)
    const charge: Charge = { reference: randomUUID(), delivery }
    const { replayed } = await child.ask({ act: 'kind', charge })
    trace = (await child.ask({ act: 'trace', charge })).value as readonly StepName[]
    await child.stop()
    return replayed === false
  })
  const steps = trace.slice(1).filter(({ step }) => !/renew|notify/.test(step))
  expect(steps.some(({ step }) => step === 'http.post')).toBe(true)
  return steps.flatMap(({ step, nth }) => [
    { step, nth },
    { step, nth, after: true },
  ])
}

export const nameOf = ({ step, nth, after }: DeathAt): string =>
  `${after === true ? 'behind' : 'before'} ${step} ${nth}`

/** The state in which an operation has come to its end, or waits for a person. */
async function settledState(setup: JobSetup, charge: Charge): Promise<string> {
  const once = setup.once({ max: 1 })
  const kind = defineCharge(once, setup.at)
  let state = ''
  await eventually(
    'it has settled',
    async () => {
      try {
        state = (await kind.run({ scope: SCOPE, key: charge.reference, payload: charge })).state
        return true
      } catch (error) {
        state = (error as { code?: string }).code ?? String(error)
        return state === 'OPERATION_PARKED' || (state === 'OUTCOME_UNKNOWN' && charge.delivery === 'at-most-once')
      }
    },
    60_000,
  )
  return state
}

/** Lets it come to its end, and compares the result with the promise of its delivery. */
export async function expectPromised(setup: JobSetup, charge: Charge, name: string): Promise<void> {
  const state = await settledState(setup, charge)
  const effects = setup.provider.count(charge.reference)
  const bookings = await setup.booked(charge.reference)
  switch (charge.delivery) {
    case 'keyed':
    case 'reconciled':
      expect([state, effects, bookings.length], name).toEqual(['succeeded', 1, 1])
      break
    case 'at-most-once':
      expect(effects, name).toBeLessThanOrEqual(1)
      // Unknown never turns into success or into another call by itself.
      if (state === 'succeeded') expect([effects, bookings.length], name).toEqual([1, 1])
      else expect([state, bookings.length], name).toEqual(['OUTCOME_UNKNOWN', 0])
      break
    case 'at-least-once':
      expect([state, bookings.length], name).toEqual(['succeeded', 1])
      expect(effects, name).toBeGreaterThanOrEqual(1)
  }
  expect(await setup.messages(charge.reference), name).toBe(bookings.length)
}

/** Two at a time. */
export async function inPairs<T>(items: readonly T[], act: (item: T) => Promise<void>): Promise<void> {
  const queue = [...items]
  await Promise.all(
    [0, 1].map(async () => {
      for (let item = queue.shift(); item !== undefined; item = queue.shift()) await act(item)
    }),
  )
}
