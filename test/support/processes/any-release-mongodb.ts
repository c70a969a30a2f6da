/** The shop of ./any-release-shop.ts on the MongoDB of DATABASE_URL, for ./start.ts. */
import { MongoClient } from 'mongodb'
import { mongodb } from '../../../src/adapters/stores/mongodb/index.ts'
import { createOnce } from '../../../src/index.ts'
import { shopOn } from './any-release-shop.ts'
import { answerCalls } from './calls.ts'

const { DATABASE_URL = '' } = process.env
const once = createOnce({ store: mongodb(new MongoClient(DATABASE_URL).db(), { answerTimeoutMs: 60_000 }) })

answerCalls(shopOn(once, (tx, note) => tx.collection('notes').insertOne(note)))
