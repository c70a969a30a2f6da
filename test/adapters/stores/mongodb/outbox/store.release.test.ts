import { Timestamp } from 'mongodb'
import { describe, expect, onTestFinished, test } from 'vitest'
import { LANES } from '../../../../../src/adapters/stores/mongodb/outbox/documents.ts'
import { TICKS_MAX } from '../../../../../src/adapters/stores/mongodb/outbox/seq.ts'
import { ACT, present, refusal, rowOf } from '../../../../../tools/conformance/store/outbox-setup.ts'
import { advance, reusedDatabase, sharedMongo } from '../../../../support/mongodb.ts'
import { BYTES, LEASE_MS, outboxOn, SETTLED } from '../../../../support/scenes/mongodb-outbox.ts'

const rowsOf = (count: number, key: string | null = null) => Array.from({ length: count }, () => rowOf(key))
const idsOf = (rows: readonly { readonly id: string }[]) => rows.map(({ id }) => id)

describe.skipIf(sharedMongo === undefined)('the outbox on MongoDB', () => {
  const database = () => reusedDatabase(sharedMongo)

  test('I8: a transaction that commits between two pages is read whole and in order', async () => {
    const { db, client } = await database()
    const { outbox, addIn, commit, own } = outboxOn(db)
    const lease = await own()
    const session = client.startSession()
    onTestFinished(() => session.endSession())
    session.startTransaction()
    const late = rowsOf(3, 'late')
    for (const row of late) {
      await addIn(session, [row])
      await commit(rowsOf(3))
    }
    const seen: string[] = []
    let { rows } = await outbox.read(0, [], 2, BYTES)
    await session.commitTransaction()
    while (rows.length > 0) {
      seen.push(...idsOf(rows))
      const seqs = rows.map(({ seq }) => seq)
      ;({ rows } = await outbox.settleAndRead(lease, LEASE_MS, seqs, SETTLED, {
        inFlight: seqs,
        limit: 2,
        bytesMax: BYTES,
      }))
    }
    expect(seen).toHaveLength(12)
    expect(seen.filter((id) => idsOf(late).includes(id))).toEqual(idsOf(late))
  })

  test('I8: messages that return from parking are read before those of an earlier scan', async () => {
    const { outbox, commit, own } = outboxOn((await database()).db)
    const written = rowsOf(6, 'a')
    await commit(written)
    const lease = await own()
    const [first = 0, second = 0] = (await outbox.read(0, [], 2, BYTES)).rows.map(({ seq }) => seq)
    await outbox.park(lease, LEASE_MS, [refusal(first)])
    await outbox.parkBehind(lease, LEASE_MS, [second])
    await outbox.read(0, [], 1, BYTES)
    await outbox.settleParked(lease, LEASE_MS, [first], { ...SETTLED, limit: 10 })
    expect(idsOf((await outbox.read(0, [], 1, BYTES)).rows)).toEqual([written[1]?.id])
  })

  test('I8: a read is not empty because the messages that it chose from an earlier scan are gone', async () => {
    const { outbox, messages, commit } = outboxOn((await database()).db)
    const written = rowsOf(3)
    await commit(written)
    await outbox.read(0, [], 1, BYTES)
    await messages.deleteOne({ id: present(written[0]).id }, { writeConcern: { w: 'majority' } })
    expect(idsOf((await outbox.read(0, [], 1, BYTES)).rows)).toEqual([written[1]?.id])
  })

  test('a page that needs more than one answer of the server is read whole', async () => {
    const { outbox, commit } = outboxOn((await database()).db)
    const written = [9, 9, 0].map((mib) => rowOf(null, { payload: 'x'.repeat(mib * 2 ** 20) }))
    for (const row of written) await commit([row])
    const { rows, more } = await outbox.read(0, [], 10, BYTES)
    expect([idsOf(rows), more]).toEqual([idsOf(written), false])
  })

  test('I8: a read past a topic leaves out its messages and the later ones of their keys', async () => {
    const { outbox, commit } = outboxOn((await database()).db)
    const slow = { topic: 'slow.v1' }
    const written = [rowOf('a'), rowOf('a', slow), rowOf('a'), rowOf(null, slow), rowOf(), rowOf('b'), rowOf('b')]
    await commit(written)
    const inFlight = [present((await outbox.read(0, [], 10, BYTES)).rows[5]).seq]
    const { rows } = await outbox.read(0, inFlight, 10, BYTES, [slow.topic])
    expect(idsOf(rows)).toEqual([0, 4, 6].map((index) => written[index]?.id))
  })

  test('SC28: a due message is found behind many whose delay is over but whose key waits', async () => {
    const { outbox, commit, own } = outboxOn((await database()).db)
    const free = rowOf('b')
    await commit([...rowsOf(20, 'a'), free])
    const { rows } = await outbox.read(0, [], 100, BYTES)
    await outbox.park(
      await own(),
      LEASE_MS,
      rows.map(({ seq }, index) => refusal(seq, index === 0 ? LEASE_MS : 0)),
    )
    expect(idsOf((await outbox.due(0, [], 1, BYTES)).rows)).toEqual([free.id])
  })

  test('a lane that a dead relay has left in a transaction is held, and is taken after that has ended', async () => {
    const { db, client } = await database()
    const { outbox, own } = outboxOn(db)
    await own()
    await advance(db, LEASE_MS + 1)
    const session = client.startSession()
    onTestFinished(() => session.endSession())
    session.startTransaction()
    await db.collection(LANES.name).updateMany({}, { $inc: { deaths: 1 } }, { session })
    expect(await outbox.acquire(0, 'next', LEASE_MS)).toMatchObject({ kind: 'held' })
    await session.abortTransaction()
    expect(await outbox.acquire(0, 'next', LEASE_MS)).toMatchObject({ kind: 'acquired' })
  })

  test('lanes that were restored from a dump publish nothing until they are adopted', async () => {
    const { db } = await database()
    const { outbox, own } = outboxOn(db)
    await outbox.release(await own())
    const lanes = db.collection(LANES.name)
    const dump = await lanes.find().toArray()
    await lanes.drop()
    await lanes.insertMany(dump)
    for (const lane of [0, 1]) expect(await outbox.acquire(lane, 'relay', LEASE_MS)).toEqual({ kind: 'foreign' })
    await outbox.adoptCluster(ACT)
    expect(await outbox.acquire(0, 'relay', LEASE_MS)).toMatchObject({ kind: 'acquired' })
  })

  test('messages that MongoDB cannot keep are refused by name, and none of their transaction is written', async () => {
    const { messages, commit } = outboxOn((await database()).db)
    await expect(commit([rowOf(), rowOf(null, { payload: 'é'.repeat(2 ** 23) })])).rejects.toMatchObject({
      code: 'OUTCOME_TOO_LARGE',
      message: expect.stringContaining('A message of topic "order.created.v1" has'),
    })
    await expect(commit([rowOf(null, { isCaptured: true })])).rejects.toThrow('"debezium" cannot be used with MongoDB')
    expect(await messages.countDocuments()).toBe(0)
  })

  test('a tick that would get the number of a later second is refused, and a newer format is left to the quarantine', async () => {
    const { outbox, messages, commit } = outboxOn((await database()).db)
    await commit([rowOf()])
    const { _id, seq, ...stored } = present(await messages.findOne())
    const at = (i: number) => ({ ...stored, format: 2, seq: new Timestamp({ t: (seq as Timestamp).t, i }) })
    await expect(messages.insertOne(at(TICKS_MAX))).rejects.toMatchObject({ code: 121 })
    await messages.insertOne(at(TICKS_MAX - 1))
    expect((await outbox.read(0, [], 10, BYTES)).rows.map(({ encoding }) => encoding)).toEqual(['text', 'format 2'])
  })
})
