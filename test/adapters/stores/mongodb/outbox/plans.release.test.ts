import { describe, expect, test } from 'vitest'
import { MESSAGES } from '../../../../../src/adapters/stores/mongodb/outbox/documents.ts'
import { ACT, invalid, present, refusal, rowOf } from '../../../../../tools/conformance/store/outbox-setup.ts'
import { freshDatabase, sharedMongo } from '../../../../support/mongodb.ts'
import { BYTES, LEASE_MS, outboxOn, SETTLED } from '../../../../support/scenes/mongodb-outbox.ts'

/** Of each state. */
const BACKLOG = 300
const PAGE = 5
/** A scan finds twenty pages. */
const EXAMINED_MAX = 30 * PAGE

describe.skipIf(sharedMongo === undefined)('plans of the outbox on MongoDB', () => {
  test('no call of a relay, a health check or an operator walks the pending, parked, quarantined or published messages', async () => {
    const { db } = await freshDatabase(sharedMongo)
    const { outbox, commit, own } = outboxOn(db)
    const lease = await own()
    const fill = async (key: string | null) => {
      await commit(Array.from({ length: BACKLOG }, () => rowOf(key)))
      return (await outbox.read(0, [], BACKLOG, BYTES)).rows
    }
    const seqsOf = (rows: readonly { readonly seq: number }[]) => rows.map(({ seq }) => seq)
    await outbox.settle(lease, LEASE_MS, seqsOf(await fill(null)), { history: true, progress: true })
    const quarantined = await fill(null)
    await outbox.quarantine(
      lease,
      LEASE_MS,
      quarantined.map(({ seq }) => invalid(seq)),
    )
    const [head = 0, ...behind] = seqsOf(await fill('a'))
    await outbox.park(lease, LEASE_MS, [refusal(head)])
    await outbox.parkBehind(lease, LEASE_MS, behind)
    const [one = 0, two = 0, three = 0, four = 0] = seqsOf(await fill('b'))
    await outbox.park(lease, LEASE_MS, [refusal(one)])

    await db.command({ profile: 2 })
    await outbox.lanes()
    await outbox.read(0, [three], PAGE, BYTES)
    await outbox.settleAndRead(lease, LEASE_MS, [two], SETTLED, { inFlight: [two], limit: PAGE, bytesMax: BYTES })
    await outbox.parkBehind(lease, LEASE_MS, [three])
    await outbox.park(lease, LEASE_MS, [refusal(four)])
    await outbox.stoppedKeys(lease, LEASE_MS)
    expect((await outbox.due(0, [], PAGE, BYTES)).rows).toHaveLength(2)
    await outbox.settleParked(lease, LEASE_MS, [head], { ...SETTLED, limit: PAGE })
    await outbox.quarantine(lease, LEASE_MS, [invalid(one)])
    await outbox.pending()
    await outbox.quarantined(PAGE)
    await outbox.redrive([present(quarantined.at(-1)).id], ACT)
    await outbox.discard([present(quarantined.at(-2)).id], ACT)
    await outbox.overdueHistoryMs(0)
    await outbox.purgeHistory({ graceMs: 0, limit: PAGE })
    await db.command({ profile: 0 })

    const calls = await db
      .collection('system.profile')
      .find({ ns: `${db.databaseName}.${MESSAGES.name}` })
      .toArray()
    expect(calls.length).toBeGreaterThan(25)
    const walking = calls
      .filter(({ keysExamined = 0, docsExamined = 0 }) => Math.max(keysExamined, docsExamined) > EXAMINED_MAX)
      .map(({ command, planSummary, keysExamined }) => JSON.stringify({ command, planSummary, keysExamined }))
    expect(walking).toEqual([])
    const scan = calls.find(({ command }) => command.pipeline?.at(-1).$group?.seqs !== undefined)
    expect(scan).toMatchObject({ keysExamined: 1 + 20 * PAGE, docsExamined: 0 })
  })
})
