/** The application of the soak on MongoDB. */
import { randomInt, randomUUID } from 'node:crypto'
import { type Db, MongoClient, Timestamp } from 'mongodb'
import { type MongoTx, mongodb } from '../../../src/adapters/stores/mongodb/index.ts'
import { createOnce } from '../../../src/index.ts'
import { chargeEffect } from '../../../test/support/scenes/charge.ts'
import { HOT, KEYS_OF_ORDERS } from '../names.ts'
import type { ApplicationAt } from './application.ts'

/** The share of orders, bookings and notes that take a number from the hot document. The others run side by side. */
const HOT_SHARE = 0.5

export const applicationAt: ApplicationAt<MongoTx<Db>> = (url, role, whileHolding) => {
  const client = new MongoClient(url, { appName: role, heartbeatFrequencyMS: 1_000 })
  const sell = async (tx: MongoTx<Db>): Promise<{ readonly sale?: number }> => {
    if (Math.random() >= HOT_SHARE) return {}
    const sale = await (Math.random() < 0.5 ? increment(tx) : readAndWrite(tx))
    await whileHolding()
    return { sale }
  }
  return {
    once: createOnce({ store: mongodb(client.db()) }),
    async order(tx, ref, payload) {
      const [id, key] = [randomUUID(), `k${randomInt(KEYS_OF_ORDERS)}`]
      const counted = await tx
        .collection('counter')
        .findOneAndUpdate({ key }, { $inc: { n: 1 } }, { returnDocument: 'after' })
      await tx.collection('orders').insertOne({ id, ref, payload, ...(await sell(tx)) })
      return { id, key, n: counted?.['n'] }
    },
    project: (tx, message) => tx.collection('projection').insertOne({ ...message, seq: new Timestamp({ t: 0, i: 0 }) }),
    async note(tx, note) {
      await tx.collection('notes').insertOne({ ...note, ...(await sell(tx)), seq: new Timestamp({ t: 0, i: 0 }) })
    },
    async chargeAndBook(op, at, charge) {
      const { id } = await op.effect('charge', chargeEffect(at, charge))
      return await op.transaction('book', async ({ tx, outbox }) => {
        const booking = randomInt(2 ** 47)
        await tx.collection('bookings').insertOne({ booking, ref: charge.reference, charge: id, ...(await sell(tx)) })
        await outbox.add({ topic: 'charge.booked', payload: { reference: charge.reference } })
        return { charge: id, booking }
      })
    },
  }
}

async function increment(tx: MongoTx<Db>): Promise<number> {
  const before = await tx.collection('stock').findOneAndUpdate(HOT, { $inc: { sold: 1 } })
  return before?.['sold'] + 1
}

/** This loses a sale if the store lets a transaction go on with a stale read. */
async function readAndWrite(tx: MongoTx<Db>): Promise<number> {
  const sold = (await tx.collection('stock').findOne(HOT))?.['sold'] + 1
  await tx.collection('stock').updateOne(HOT, { $set: { sold } })
  return sold
}
