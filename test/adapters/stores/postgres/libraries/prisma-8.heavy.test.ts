/** Prisma 8 has a file of its own, because it needs a newer pg than the oldest one of `npm run test:versions`. */
import { afterAll, describe, expect, test, vi } from 'vitest'
import { joinPool } from '../../../../../src/adapters/stores/postgres/index.ts'
import { inTransactionCases } from './in-transaction.cases.ts'
import { lateCases } from './late.cases.ts'
import type { Library } from './library.ts'
import { onPoolCases } from './on-pool.cases.ts'
import { pool, run, written } from './stage.ts'

const file = './prisma-8.mjs'
const { openPrisma8 } = (await import(file)) as { openPrisma8(this: void, on: typeof pool): Library }

describe('Prisma 8', () => {
  const library = openPrisma8(pool)
  afterAll(() => library.close?.())
  onPoolCases(library)
  lateCases(library)
  inTransactionCases(library, 'Prisma 8')

  test('works go on after one check of a connection has failed', async () => {
    const lost = Object.assign(new Error('read ECONNRESET'), { code: 'ECONNRESET' })
    await pool.query('select')
    const connect = pool.connect.bind(pool)
    const connecting = vi.spyOn(pool, 'connect').mockImplementationOnce((async () => {
      const client = await connect()
      // The driver checks a client that has been idle, by this clock.
      vi.spyOn(Date, 'now').mockReturnValueOnce(Date.now() + 60_000)
      return Object.assign(client, { query: () => Promise.reject(lost) })
    }) as never)
    await library.insert('outside')
    connecting.mockRestore()
    vi.spyOn(Date, 'now').mockRestore()

    await run(() => library.insert('inside'))
    expect(await written()).toEqual(['inside', 'outside'])
  })

  test('joinPool says that it is not needed', () => {
    expect(() => joinPool(library.db, pool)).toThrow('Prisma 8 take the guarded pool itself')
  })
})
