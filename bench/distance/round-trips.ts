/**
 * Trips: the round trips that the caller of a guarded route waits for. The baseline is a plain transaction, in which
 * one more insert stands for a job.
 *
 * @module
 */

import { setTimeout as sleep } from 'node:timers/promises'
import { median } from '../paired.ts'
import type { AddRoute } from './routes.ts'
import { insertOrder, type Measure, newOperation, type Queryable, readStock, type Shop } from './shop.ts'

/** @param countFromHere - Leaves the earlier round trips of the request out. */
type Work = (on: Queryable, startJob: () => Promise<unknown>, countFromHere: () => void) => Promise<void>

const WARM_UP_ROUNDS = 3
/** Statements that follow a response, such as waking the workers, must not count for the next request. */
const PAUSE_MS = 70

export const readsAndWrites: Measure = tripsOf(async (on) => {
  for (let n = 0; n < 7; n++) await readStock(on)
  for (let n = 0; n < 3; n++) await insertOrder(on)
})

export const insertAndStart: Measure = tripsOf(async (on, startJob) => {
  await insertOrder(on)
  await startJob()
})

export const hotRow: Measure = tripsOf(async (on, startJob, countFromHere) => {
  await on.query('update stock set sold = sold + 1 where id = $1', [1])
  countFromHere()
  await insertOrder(on)
  await insertOrder(on)
  await startJob()
})

function tripsOf(work: Work): Measure {
  return async (shop, { rounds }) => {
    const { once, pool, routes } = shop
    const kind = once.define('ship', { handler() {} })
    const samples = await count(shop, routes.guarded, rounds, (countFromHere) =>
      work(pool, () => kind.start(newOperation()), countFromHere),
    )
    const plain = await count(shop, routes.bare, rounds, async (countFromHere) => {
      const client = await pool.connect()
      try {
        await client.query('begin')
        await work(client, () => insertOrder(client), countFromHere)
        await client.query('commit')
      } finally {
        client.release()
      }
    })
    return [{ samples, baseline: median(plain) }]
  }
}

async function count(
  { proxy }: Shop,
  addRoute: AddRoute,
  rounds: number,
  handle: (countFromHere: () => void) => Promise<void>,
): Promise<number[]> {
  const samples: number[] = []
  let before = 0
  const countFromHere = () => {
    before = proxy.roundTrips()
  }
  const call = addRoute((response) => {
    response.once('finish', () => samples.push(proxy.roundTrips() - before))
    return handle(countFromHere)
  })
  for (let round = 0; round < WARM_UP_ROUNDS + rounds; round++) {
    countFromHere()
    if ((await call()) !== 'served') throw new Error('a single caller was not served')
    await sleep(PAUSE_MS)
  }
  return samples.slice(WARM_UP_ROUNDS)
}
