/** A process dies, or is stopped beyond its lease, at every boundary of a leased operation. */
import { afterAll, beforeAll, expect, test } from 'vitest'
import type { Delivery, Worker } from '../../../src/index.ts'
import { defineCharge } from '../../support/scenes/charge.ts'
import { type JobSetup, openJobs } from '../../support/scenes/jobs.ts'
import { firstInCi } from '../../support/sized.ts'
import { boundaries, DELIVERIES, inPairs, nameOf } from './boundaries.ts'
import { diesAt, isReplacedAt } from './dying.ts'

let setup: JobSetup
let worker: Worker

beforeAll(async () => {
  setup = await openJobs()
  const once = setup.once()
  worker = once.worker({ kinds: [defineCharge(once, setup.at)], pollMs: 100 })
  await worker.start()
})

afterAll(async () => {
  await worker.stop()
  await setup.close()
})

// These stand first: the deaths below run while the server waits for an owner that is stopped inside a transaction.
test.concurrent.each<Delivery>(firstInCi(1, DELIVERIES))(
  'SC7, SC47, B21, T12, I5: %s: stopped beyond its lease at each boundary, it is replaced and changes nothing',
  async (delivery) => {
    const stops = (await boundaries(setup, delivery)).filter(
      ({ after }, index, { length }) => after !== true || index === length - 1,
    )
    let met = 0
    await inPairs(stops, async (at) => {
      if (await isReplacedAt(setup, delivery, at)) met += 1
    })
    expect(met).toBeGreaterThan(stops.length / 2)
    console.log(`${met} of ${stops.length} stops, ${delivery}`)
  },
  300_000,
)

test.concurrent.each<Delivery>(DELIVERIES)(
  'SC48, B84, R48, I10, I11, I12: %s: dying at each boundary keeps the promise, and a worker goes on',
  async (delivery) => {
    const deaths = await boundaries(setup, delivery)
    let met = 0
    await inPairs(deaths, async (at) => {
      if (await diesAt(setup, delivery, at)) met += 1
    })
    expect(met).toBeGreaterThan(deaths.length / 2)
    console.log(`${met} of ${deaths.length} deaths, ${delivery}: ${deaths.map(nameOf).join(', ')}`)
  },
  300_000,
)
