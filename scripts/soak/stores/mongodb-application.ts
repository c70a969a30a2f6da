/** The application of the soak on MongoDB. */
import { randomInt, randomUUID } from 'node:crypto'
import { type Db, MongoClient, Timestamp } from 'mongodb'
import { type MongoTx, mongodb } from '../../../src/adapters/stores/mongodb/index.ts'
import { createOnce } from '../../../src/index.ts'
import { chargeEffect } from '../../../test/support/scenes/charge.ts'
import { KEYS_OF_ORDERS } from '../names.ts'
import type { Application } from './application.ts'

export function applicationAt(url: string, role: string): Application<MongoTx<Db>> {
  const client = new MongoClient(url, { appName: role, heartbeatFrequencyMS: 1_000 })
  return {
    once: createOnce({ store: mongodb(client.db(), { answerTimeoutMs: 3_000 }) }),
    async order(tx, ref, payload) {
      const [id, key] = [randomUUID(), `k${randomInt(KEYS_OF_ORDERS)}`]
      await tx.collection('orders').insertOne({ id, ref, payload })
      const counted = await tx
        .collection('counter')
        .findOneAndUpdate({ key }, { $inc: { n: 1 } }, { returnDocument: 'after' })
      return { id, key, n: counted?.['n'] }
    },
    project: (tx, message) => tx.collection('projection').insertOne({ ...message, seq: new Timestamp({ t: 0, i: 0 }) }),
    async note(tx, note) {
      await tx.collection('notes').insertOne({ ...note, seq: new Timestamp({ t: 0, i: 0 }) })
    },
    async chargeAndBook(op, at, charge) {
      const { id } = await op.effect('charge', chargeEffect(at, charge))
      return await op.transaction('book', async ({ tx, outbox }) => {
        const booking = randomInt(2 ** 47)
        await tx.collection('bookings').insertOne({ booking, ref: charge.reference, charge: id })
        await outbox.add({ topic: 'charge.booked', payload: { reference: charge.reference } })
        return { charge: id, booking }
      })
    },
  }
}
