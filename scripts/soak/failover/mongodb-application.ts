/** The application of the fail-over soak on MongoDB. Unless it is impatient, it has the defaults of the driver. */
import { type Db, MongoClient } from 'mongodb'
import { type MongoTx, mongodb } from '../../../src/adapters/stores/mongodb/index.ts'
import { createOnce } from '../../../src/index.ts'
import type { Application, ApplicationOptions } from './application.ts'

export function applicationAt({ url, isImpatient, onEvent }: ApplicationOptions): Application<MongoTx<Db>> {
  const client = new MongoClient(url, isImpatient ? { heartbeatFrequencyMS: 500, connectTimeoutMS: 1_000 } : {})
  return {
    once: createOnce({ store: mongodb(client.db()), onEvent }),
    write: (tx, mark) => tx.collection('marks').insertOne({ ...mark, at: new Date() }),
  }
}
