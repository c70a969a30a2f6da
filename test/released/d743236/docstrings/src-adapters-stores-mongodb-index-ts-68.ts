
import { MongoClient } from 'mongodb'
import { mongodb } from 'effectively-once/mongodb'
declare const client: MongoClient
const store = mongodb(client.db('shop'))

export {}
