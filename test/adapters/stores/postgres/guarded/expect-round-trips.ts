/** The three routes whose round trips must be those of a plain transaction, on any driver or library. */
import { randomUUID } from 'node:crypto'
import { expect } from 'vitest'
import { idempotency } from '../../../../../src/adapters/frameworks/fetch/index.ts'
import type { LiveOnce } from '../../../../../src/index.ts'
import type { CountingProxy } from '../../../../support/round-trip-proxy.ts'

interface Queries {
  insert(name: string): PromiseLike<unknown>
  rows(query: string): PromiseLike<readonly unknown[]>
}

export async function expectFewRoundTrips<Tx>(
  once: LiveOnce<Tx>,
  proxy: CountingProxy,
  queries: Queries,
): Promise<void> {
  const kind = once.define('pay', { handler() {} })
  const insert = async () => void (await queries.insert(randomUUID()))
  // A due job is announced after the response, and the proxy would count that for the next request.
  const start = () => kind.start({ scope: 'shop', key: randomUUID(), payload: null }, { delayMs: 1 })

  /** The least of several, because preparing and reading the catalog take a round trip now and then. */
  async function least(work: () => Promise<unknown>): Promise<number> {
    const options = { scope: () => 'shop', operation: `POST /${randomUUID()}` }
    const handle = idempotency(once, options, () => work().then(() => new Response('made')))
    const post = async () => {
      const init = { method: 'POST', headers: { 'idempotency-key': randomUUID() } }
      expect((await handle(new Request('http://127.0.0.1/orders', init))).status).toBe(200)
    }
    const counts: number[] = []
    for (let round = 0; round < 6; round++) counts.push((await proxy.count(post)).roundTrips)
    return Math.min(...counts)
  }

  const roundTrips = {
    readsAndWrites: await least(async () => {
      for (let n = 0; n < 7; n++) expect([...(await queries.rows(`select ${n} as n`))]).toEqual([{ n }])
      for (let n = 0; n < 3; n++) await insert()
    }),
    insertAndStart: await least(() => insert().then(start)),
    rowLocked: await least(async () => {
      await insert()
      // The count begins again when the first write holds its lock.
      await proxy.count(async () => {})
      await insert().then(insert).then(start)
    }),
  }
  expect.soft(roundTrips.readsAndWrites).toBeLessThanOrEqual(12)
  expect.soft(roundTrips.insertAndStart).toBeLessThanOrEqual(4)
  expect.soft(roundTrips.rowLocked).toBeLessThanOrEqual(4)
}
