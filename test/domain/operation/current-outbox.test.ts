import { randomUUID } from 'node:crypto'
import { describe, expect, test } from 'vitest'
import { idempotency } from '../../../src/adapters/frameworks/fetch/index.ts'
import { outside } from '../../../src/adapters/stores/postgres/index.ts'
import { currentOutbox } from '../../../src/index.ts'
import { scene } from '../listener/scene.ts'

const { pool, once, warnings } = await scene()
const rowsOf = async (table: string) => (await pool.query(`select from effectively_once.${table}`)).rowCount
const operation = () => ({ scope: 'shop', key: randomUUID(), payload: null })

describe('currentOutbox', () => {
  async function service(end: 'commit' | 'rollback', through: 'current' | 'client' = 'current'): Promise<void> {
    const client = await pool.connect()
    await client.query('begin')
    await (through === 'current' ? currentOutbox() : once.in(client).outbox).add({ topic: 'placed', payload: 1 })
    await client.query(end)
    client.release()
  }

  test('a message commits with the work around the service', async () => {
    const failing = once.transaction(operation(), () => service('commit').then(() => Promise.reject(new Error('late'))))
    await expect(failing).rejects.toThrow('late')
    await once.transaction(operation(), () => service('commit'))
    expect(await rowsOf('outbox')).toBe(1)
  })

  test('a route that only adds a message is not reported as writing nothing', async () => {
    const route = idempotency(once, { scope: () => 'shop', operation: 'POST /orders' }, async () => {
      await currentOutbox().add({ topic: 'placed', payload: 1 })
      return new Response(null, { status: 201 })
    })
    await route(new Request('http://127.0.0.1/orders', { method: 'POST', headers: { 'idempotency-key': 'k-1' } }))
    expect({ rows: await rowsOf('outbox'), warnings }).toEqual({ rows: 1, warnings: [] })
  })

  test('a service that rolls back publishes nothing', async () => {
    await expect(once.transaction(operation(), () => service('rollback'))).rejects.toThrow('currentOutbox()')
    await once.transaction(operation(), () => service('rollback', 'client'))
    expect(await rowsOf('outbox')).toBe(0)
  })

  test('is refused outside of a guarded transaction, while once.in works in both places', async () => {
    expect(currentOutbox).toThrow('outside of a guarded transaction')
    await expect(once.transaction(operation(), () => void outside(currentOutbox))).rejects.toThrow('outside of')
    await service('commit', 'client')
    await once.transaction(operation(), () => service('commit', 'client'))
    expect(await rowsOf('outbox')).toBe(2)
  })
})
