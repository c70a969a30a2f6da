/** All parts of the wait for a client share one limit. */
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest'
import { Connections } from '../../../../../src/adapters/stores/postgres/connection/connection-limiter.ts'
import type { PgClient } from '../../../../../src/adapters/stores/postgres/connection/driver-types.ts'

beforeEach(() => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] })
})
afterEach(() => {
  vi.useRealTimers()
})

test('T6: the wait for other transactions and the wait for the pool have one bound together', async () => {
  const client: PgClient = { query: () => Promise.reject(new Error('nothing is asked here')), release: () => {} }
  const given = [client]
  // A pool whose only client went to the application while we waited for our turn.
  const pool = { connect: () => new Promise<PgClient>((resolve) => given.splice(0, 1).forEach(resolve)) }
  const connections = new Connections(pool, { limit: 1, acquireTimeoutMs: 1_000, waitersMax: 10 })
  const first = await connections.acquire()
  const told: unknown[] = []
  const second = connections.acquire().catch((error: unknown) => told.push(error))
  await vi.advanceTimersByTimeAsync(900)
  connections.release(first)
  await vi.advanceTimersByTimeAsync(99)
  expect(told).toEqual([])
  await vi.advanceTimersByTimeAsync(1)
  await second
  expect(told).toMatchObject([{ code: 'STORE_UNAVAILABLE' }])
})

describe('R61: callers that wait for a connection are served in turns', () => {
  const client: PgClient = { query: () => Promise.reject(new Error('nothing is asked here')), release: () => {} }
  const pool = { connect: () => Promise.resolve(client) }
  const tick = () => vi.advanceTimersByTimeAsync(1)

  test('a single caller of one tenant does not wait for the flood of another', async () => {
    const connections = new Connections(pool, { limit: 1, acquireTimeoutMs: 1_000, waitersMax: 1_000 })
    const order: string[] = []
    const ask = (tenant: string) => connections.acquire(tenant).then(() => order.push(tenant))
    await ask('flood')
    const asked = [...Array.from({ length: 150 }, () => ask('flood')), ask('single'), ask('flood')]
    for (let turn = 0; turn < asked.length; turn += 1) {
      connections.release(client)
      await tick()
    }
    await Promise.all(asked)
    expect(order.indexOf('single')).toBe(2)
    expect(order).toHaveLength(153)
  })

  test('a full queue refuses the newest caller of the scope with the most waiters', async () => {
    const connections = new Connections(pool, { limit: 1, acquireTimeoutMs: 1_000, waitersMax: 3 })
    await connections.acquire('flood')
    const refused: string[] = []
    const ask = (tenant: string, name: string) =>
      connections.acquire(tenant).then(
        () => name,
        ({ code }: { code: string }) => refused.push(`${name} ${code}`),
      )
    const asked = [1, 2, 3, 4].map((n) => ask('flood', `flood ${n}`))
    asked.push(ask('single', 'single'))
    await tick()
    expect(refused).toEqual(['flood 4 TOO_BUSY', 'flood 3 TOO_BUSY'])
    for (let turn = 0; turn < 3; turn += 1) {
      connections.release(client)
      await tick()
    }
    expect(await asked.at(-1)).toBe('single')
    expect(refused).toHaveLength(2)
  })

  test('one that has given up is passed over', async () => {
    const connections = new Connections(pool, { limit: 1, acquireTimeoutMs: 1_000, waitersMax: 3 })
    const first = await connections.acquire('a')
    const gone = connections.acquire('b').catch(({ code }: { code: string }) => code)
    await vi.advanceTimersByTimeAsync(600)
    const next = connections.acquire('b')
    await vi.advanceTimersByTimeAsync(400)
    expect(await gone).toBe('TOO_BUSY')
    connections.release(first)
    expect(await next).toBe(client)
  })
})
