/**
 * A worker on MongoDB that is killed inside the transaction of its last step.
 *
 * Environment: DATABASE_URL, PROVIDER_URL, and ENCRYPTED if it is set.
 */
import { MongoClient } from 'mongodb'
import { mongodb } from '../../../src/adapters/stores/mongodb/index.ts'
import { createOnce } from '../../../src/index.ts'
import { chargeAndBook, ENCRYPTED, type Order } from '../scenes/mongodb-charge.ts'

const { DATABASE_URL: url, PROVIDER_URL: providerUrl } = process.env
if (url === undefined || providerUrl === undefined) throw new Error('DATABASE_URL and PROVIDER_URL must be set')

const once = createOnce({ store: mongodb(new MongoClient(url).db()), ...('ENCRYPTED' in process.env && ENCRYPTED) })
const whileBooking = () => void process.kill(process.pid, 'SIGKILL')
const kind = once.define('order.charge', {
  handler: (op, order: Order) => chargeAndBook(op, order, { providerUrl, whileBooking }),
})
await once.worker({ kinds: [kind] }).start()
