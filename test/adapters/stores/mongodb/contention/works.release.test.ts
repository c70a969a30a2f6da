import { randomUUID } from 'node:crypto'
import { describe, expect, test } from 'vitest'
import { Latch } from '../../../../support/http/latch.ts'
import { sharedMongo } from '../../../../support/mongodb.ts'
import {
  mongoMarket,
  PATIENT,
  products,
  range,
  SELL,
  type Stall,
  save,
  sell,
} from '../../../../support/scenes/mongodb-market.ts'
import type { ShopTx } from '../../../../support/scenes/mongodb-shop.ts'

const RUSH = 40
const order = () => ({ scope: 'shop', key: randomUUID(), payload: null })

type Work = (context: { readonly tx: ShopTx }) => Promise<void>

/** Each starts `RUSH` works at once. */
const RUSHES: Record<string, (once: Stall['once'], work: Work) => Promise<unknown>> = {
  transactions: (once, work) => Promise.all(range(RUSH).map(() => once.transaction(order(), work))),
  async steps(once, work) {
    const kind = once.define('sale', { handler: (op) => op.transaction('sell', work) })
    await kind.startMany(range(RUSH).map(order))
    await once.worker({ kinds: [kind], concurrency: RUSH }).start()
  },
  async listeners(once, handle) {
    await once.listen({ stock: { topics: ['sold'], concurrency: RUSH, handle } })
    await once.transaction(order(), async ({ outbox }) => {
      for (const payload of range(RUSH)) await outbox.add({ topic: 'sold', payload })
    })
  },
}

/** Has product 0 until the returned function is called. */
async function hold({ once }: Stall): Promise<() => Promise<unknown>> {
  const latch = new Latch()
  const held = once.transaction(order(), ({ tx }) => sell(tx, 0).then(() => latch.wait()), { timeoutMs: 60_000 })
  await latch.reached
  return () => {
    latch.open()
    return held
  }
}

describe.skipIf(sharedMongo === undefined)('works that can run again, and want the same document', () => {
  test.each(Object.entries(RUSHES))('%s wait in a queue, and run about twice', async (_, rush) => {
    const { stall, sold } = await mongoMarket()
    let runs = 0
    await rush((await stall()).once, async ({ tx }) => {
      runs += 1
      await save(tx, 0)
    })
    await expect.poll(() => sold(0), PATIENT).toBe(RUSH)
    expect(runs).toBeLessThan(2.5 * RUSH)
  })

  test('all commit with tx.session, and with documents in any order', async () => {
    const { stall, sold, db } = await mongoMarket()
    const { once } = await stall()
    const sale = (n: number) =>
      once.transaction(order(), async ({ tx }) => {
        if (n % 3 === 2) await products(db).updateOne({ _id: 0 }, SELL, { session: tx.session })
        else for (const id of [n % 3, 1 - (n % 3)]) await save(tx, id)
      })
    await Promise.all(range(30).map(sale))
    expect([await sold(0), await sold(1)]).toEqual([30, 20])
  })

  test('a long wait with tx.session gets a warning', async () => {
    const market = await mongoMarket()
    const release = await hold(await market.stall())
    const { once, warning } = await market.stall()
    const work: Work = async ({ tx }) => {
      await products(market.db).updateOne({ _id: 0 }, SELL, { session: tx.session })
    }
    const sale = once.transaction(order(), work, { timeoutMs: 60_000 })
    await expect.poll(() => warning('document-busy'), { timeout: 30_000 }).toContain('a call with tx.session')
    await Promise.all([release(), sale])
    expect(await market.sold(0)).toBe(2)
  })

  test('a work that gives up after a conflict frees its locks', async () => {
    const stall = await (await mongoMarket()).stall()
    const release = await hold(stall)
    const work: Work = ({ tx }) => save(tx, 1).then(() => save(tx, 0))
    await expect(stall.once.transaction(order(), work, { attemptsMax: 1 })).rejects.toMatchObject({ code: 112 })
    await expect(stall.once.transaction(order(), work, { timeoutMs: 300 })).rejects.toMatchObject({ code: 'TOO_BUSY' })
    await release()
    expect(await stall.once.transaction(order(), work)).toMatchObject({ replayed: false })
  })

  test('jobs that wait for a document lend their slots to other kinds only', async () => {
    const { stall, sold, waiting } = await mongoMarket()
    const release = await hold(await stall())
    const { once } = await stall()
    const started: string[] = []
    const sale = once.define('sale', {
      async handler(op) {
        started.push('sale')
        await op.transaction('sell', ({ tx }) => save(tx, 0), { timeoutMs: 120_000 })
      },
    })
    const mail = once.define('mail', { handler: () => void started.push('mail') })
    await sale.startMany(range(6).map(order))
    const worker = once.worker({ kinds: [sale, mail], concurrency: 2 })
    await worker.start()
    await waiting(2)
    await mail.start(order())
    await expect.poll(() => started, { timeout: 30_000 }).toEqual(['sale', 'sale', 'mail'])
    await release()
    await worker.drain()
    expect(await sold(0)).toBe(7)
  })

  test('a work beyond transactionsMax waits, and does not run after its time limit', async () => {
    const stall = await (await mongoMarket()).stall({ transactionsMax: 1 })
    const release = await hold(stall)
    const ran: string[] = []
    const patient = stall.once.transaction(order(), () => ran.push('patient'))
    const hasty = stall.once.transaction(order(), () => ran.push('hasty'), { timeoutMs: 100 })
    await expect(hasty).rejects.toMatchObject({ code: 'TOO_BUSY', message: expect.stringContaining('transactionsMax') })
    expect(ran).toEqual([])
    await Promise.all([release(), patient])
    expect(ran).toEqual(['patient'])
  })
})
