/**
 * Waiting rows that share a body, plain and encrypted, as 0.7.0 wrote them.
 *
 * test/released/stored/shared-bodies-1.* are never changed. A new form gets files of its own, which
 * `STORED_FIXTURES=write npx vitest run --project heavy test/released/shared-bodies` makes, and a reader of the old ones.
 */
import { randomUUID } from 'node:crypto'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { BSON, type Document } from 'mongodb'
import { expect, test } from 'vitest'
import { encryptedWaiting } from '../../src/domain/encrypted/inbox-message.ts'
import { waitingRows } from '../../src/domain/listener/outbox-to-inbox-rows.ts'
import { keyRing } from '../../src/encryption/key-ring.ts'
import { type Database, NAMES, onMongo, onPostgres, shopOn } from '../domain/listener/shared-body-scene.ts'
import { sharedMongo } from '../support/mongodb.ts'
import { keyOf } from '../support/scenes/card.ts'

const encryption = { current: 'a', keys: { a: keyOf(1) } }

interface Tables extends Database {
  readonly names: readonly string[]
  /** Returns the rows of a table, and deletes them. */
  readonly take: (name: string) => Promise<Document[]>
  readonly load: (name: string, row: Document) => Promise<unknown>
}

async function opensRowsOf(file: string, tables: Tables): Promise<void> {
  const shop = await shopOn(tables, { encryption })
  if (process.env['STORED_FIXTURES'] === 'write' && !existsSync(file)) {
    await shop.inbox.wait([
      ...rowsOf('plain'),
      ...encryptedWaiting(rowsOf('encrypted'), { ...keyRing(encryption), isEverywhere: true }),
    ])
    const lines = []
    for (const name of tables.names)
      for (const row of await tables.take(name)) lines.push(BSON.EJSON.stringify([name, row]))
    writeFileSync(file, `${lines.join('\n')}\n`)
  }
  for (const line of readFileSync(file, 'utf8').trim().split('\n')) {
    await tables.load(...(BSON.EJSON.parse(line) as [string, Document]))
  }
  expect(await shop.bodies()).toBe(2)
  await shop.workOff(NAMES)
  const both = ['plain', 'encrypted']
  expect([shop.got, await shop.bodies()]).toEqual([{ mail: both, sales: both, stock: both }, 0])
}

function rowsOf(text: string) {
  const [id, bodyId] = [randomUUID(), randomUUID()]
  const content = { payload: JSON.stringify(text), contentType: 'application/json', headers: {} }
  const message = { ...content, id, topic: 'placed', orderingKey: 'key', createdAtMs: Date.now() }
  const listeners = NAMES.map((name) => ({ name, topics: [] }))
  return waitingRows(message, listeners).map((row) => ({ ...row, bodyId }))
}

test('R41: PostgreSQL: rows with a shared body of format 1 reach their listeners', async () => {
  const { pool, ...database } = await onPostgres()
  await opensRowsOf('test/released/stored/shared-bodies-1.postgres.jsonl', {
    ...database,
    names: ['inbox_body', 'inbox_waiting'],
    async take(name) {
      const { rows } = await pool.query(`delete from effectively_once.${name} own returning to_jsonb(own) as row`)
      return rows.map(({ row }) => row)
    },
    load(name, row) {
      const columns = Object.keys(row).join()
      const times = name === 'inbox_waiting' && { due_at: 'now', created_at: 'now' }
      return pool.query(
        `insert into effectively_once.${name} (${columns}) overriding system value
         select ${columns} from jsonb_populate_record(null::effectively_once.${name}, $1)`,
        [{ ...row, ...times }],
      )
    },
  })
})

test.skipIf(sharedMongo === undefined)('R41: MongoDB: documents with a shared body reach their listeners', async () => {
  const { db, ...database } = await onMongo(sharedMongo)
  const collection = (name: string) => db.collection(`effectively_once.${name}`)
  await opensRowsOf('test/released/stored/shared-bodies-1.mongodb.jsonl', {
    ...database,
    names: ['inbox_piece', 'inbox_waiting'],
    async take(name) {
      const documents = await collection(name).find().toArray()
      await collection(name).deleteMany()
      return documents
    },
    load: (name, document) =>
      collection(name).insertOne({ ...document, ...('dueAt' in document && { dueAt: new Date(0) }) }),
  })
})
