/** An inbox on MongoDB whose handler kills its process for the message `poison`. Arguments: the URL, and `receive` or `drain`. */
import { MongoClient } from 'mongodb'
import { mongodb } from '../../../src/adapters/stores/mongodb/index.ts'
import { createOnce } from '../../../src/index.ts'

const [url = '', mode] = process.argv.slice(2)
const client = new MongoClient(url)
const inbox = createOnce({ store: mongodb(client.db()), quiet: true }).inbox({
  name: 'billing',
  whenFailed: 'store',
  orderBy: true,
  attemptsMax: 3,
  leaseMs: 1_000,
  async handle({ tx, message }) {
    await tx.collection('seen').insertOne({ id: message.id })
    if (message.id === 'poison') process.kill(process.pid, 'SIGKILL')
  },
})
if (mode === 'receive') await inbox.receive({ id: 'poison', body: {}, orderingKey: 'a', redelivered: true })
await inbox.receive({ id: 'next', body: {}, orderingKey: 'a' })
await inbox.drain()
await client.close()
