/** The shared holding on MongoDB, in processes that die or freeze before a chosen write. */
import { randomUUID } from 'node:crypto'
import type { Db } from 'mongodb'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { Holding } from '../../../../src/adapters/stores/documents/waiting-and-quarantine.ts'
import { MongoDatabase } from '../../../../src/adapters/stores/mongodb/connection/call-runner.ts'
import type { DriverDb } from '../../../../src/adapters/stores/mongodb/driver-types.ts'
import { PIECES, WAITING } from '../../../../src/adapters/stores/mongodb/inbox/documents.ts'
import { MongoHolding } from '../../../../src/adapters/stores/mongodb/inbox/waiting-and-quarantine.ts'
import { mongodb } from '../../../../src/adapters/stores/mongodb/index.ts'
import { AUDIT } from '../../../../src/adapters/stores/mongodb/schema/audit-log-documents.ts'
import type { ClaimDueOptions, InboxMark, NewWaiting } from '../../../../src/contracts/store/inbox/inbox-store.ts'
import {
  ACT,
  deliveryOf,
  LEASE_MS,
  markOf,
  OPTIONS,
  quarantineOf,
  single,
  waitingOf,
} from '../../../../tools/conformance/store/inbox-setup.ts'
import { advance, openDatabase, sharedMongo, type TestDatabase } from '../../../support/mongodb.ts'

const WRITES = new Set(['create', 'patch', 'remove', 'audit'])
const DEATH = new Error('the process has died')
const REDRIVE = { ...ACT, override: false }
/** Two documents, with the limit below. */
const BODY = Buffer.from('0123456789')

let database: TestDatabase
let db: Db

/** The holding of a process. `beforeWrite` gets the number of each write, from 0. */
function holdingOf(beforeWrite: (number: number) => unknown = () => {}): Holding {
  const documents = new MongoHolding(
    new MongoDatabase(
      () => db as unknown as DriverDb,
      60_000,
      async () => {},
    ),
  )
  let writes = 0
  const watched = new Proxy(documents, {
    get(target, name: string) {
      if (name === 'bodyBytesMax') return 8
      return async (...given: unknown[]) => {
        if (WRITES.has(name)) await beforeWrite(writes++)
        return await Reflect.apply(Reflect.get(target, name), target, given)
      }
    },
  })
  return new Holding(watched, async () => 'new')
}

/** One consumer with the two messages of one key, and a process that stays alive. */
function sceneOf() {
  const consumer = randomUUID()
  const alive = holdingOf()
  const [head, next] = [markOf('a', { consumer }), markOf('b', { consumer })] as const
  const options = { consumer, owner: randomUUID(), leaseMs: LEASE_MS, headsOnly: true, except: [], limit: 10 }
  const row = (mark: InboxMark, parts: Partial<NewWaiting> = {}) =>
    waitingOf(mark, {
      delivery: deliveryOf({ orderingKey: 'order-1', ...(mark === head && { body: BODY }) }),
      ...parts,
    })
  return {
    alive,
    head,
    next,
    options,
    row,
    due: async (more: Partial<ClaimDueOptions> = {}) => (await alive.claimDue({ ...options, ...more })).claimed,
    waiting: async () => (await alive.listWaiting({ consumer, limit: 10 })).map(({ id }) => id),
    entries: () => alive.listQuarantine({ consumer, limit: 10 }),
    audited: () => db.collection(AUDIT.name).countDocuments({ subject: `${consumer}/${head.id}` }),
    quarantined: async () => {
      await alive.quarantine([quarantineOf(head, { delivery: row(head).delivery })])
      return single(await alive.listQuarantine({ consumer, limit: 10 })).id
    },
  }
}

/** Runs the story with a death before each write of its act in turn, and once without. Returns the number of deaths. */
async function withEachDeath(
  story: (
    scene: ReturnType<typeof sceneOf>,
    dying: (act: (holding: Holding) => Promise<unknown>) => Promise<void>,
  ) => Promise<void>,
): Promise<number> {
  for (let deaths = 0; ; deaths += 1) {
    let hasDied = false
    const holding = holdingOf((number) => {
      hasDied ||= number === deaths
      if (hasDied) throw DEATH
    })
    await story(sceneOf(), async (act) => {
      await act(holding).catch((error: unknown) => expect(error).toBe(DEATH))
    })
    if (!hasDied) return deaths
  }
}

describe.skipIf(sharedMongo === undefined)('holding', () => {
  beforeAll(async () => {
    database = await openDatabase(sharedMongo)
    db = database.db
    await mongodb(db).migrate()
  })
  afterAll(() => database.close())

  test('I8, I15: after a death on the way to quarantine a message gets there once, and then its key goes on', async () => {
    const deaths = await withEachDeath(async ({ alive, head, next, row, due, options, entries, waiting }, dying) => {
      await alive.wait([row(head), row(next)])
      const { claim } = single(await due())
      await dying((holding) => holding.quarantineClaimed(claim, { reason: 'exhausted', error: 'last' }))
      expect([...(await waiting()), ...(await entries()).map(({ markId }) => markId)]).toContain(head.id)
      await advance(db, LEASE_MS + 1)
      const suspect = await alive.claimSuspect(options)
      if (suspect !== undefined) {
        expect([suspect.mark.id, suspect.claim.attempts, await due()]).toEqual([head.id, claim.attempts + 1, []])
        await alive.quarantineClaimed(suspect.claim, { reason: 'exhausted', error: 'last' })
      }
      const entry = single(await entries())
      expect(entry).toMatchObject({ markId: head.id, reason: 'exhausted', lastError: 'last' })
      expect((await alive.readQuarantined(entry.id))?.body).toEqual(BODY)
      expect(single(await due()).mark.id).toBe(next.id)
      expect(await waiting()).toEqual([next.id])
    })
    expect(deaths).toBe(6)
  })

  test.each(['quarantine', 'redrive', 'discard'])(
    'I8: a death in the %s of a message that stops its key loses neither it nor the order',
    async (act) => {
      const deaths = await withEachDeath(async ({ alive, head, next, row, due, options, entries }, dying) => {
        const why = { reason: 'exhausted', stopsKey: true } as const
        await alive.wait([row(head), row(next)])
        const { claim } = single(await due())
        if (act === 'quarantine') await dying((holding) => holding.quarantineClaimed(claim, why))
        else await alive.quarantineClaimed(claim, why)
        await advance(db, LEASE_MS + 1)
        const suspect = await alive.claimSuspect(options)
        if (suspect !== undefined) await alive.quarantineClaimed(suspect.claim, why)
        const { id, waitingBehind } = single(await entries())
        expect([waitingBehind, await due()]).toEqual([1, []])
        const decide = (holding: Holding) =>
          act === 'discard' ? holding.discardQuarantined([id], ACT) : holding.redrive([id], REDRIVE)
        if (act !== 'quarantine') await dying(decide)
        await decide(alive)
        expect([single(await due()).mark.id, await entries()]).toEqual([act === 'discard' ? next.id : head.id, []])
      })
      expect(deaths).toBeGreaterThan(2)
    },
  )

  test('I8, I9: after a death between the commit and the removal of its row a message is a duplicate', async () => {
    const { inbox } = mongodb(db)
    const deaths = await withEachDeath(async ({ alive, head, next, row, due, options, waiting }, dying) => {
      await alive.wait([row(head), row(next)])
      const { claim } = single(await due())
      const open = await inbox.openGuarded?.([{ mark: head }], OPTIONS)
      expect(await open?.commit(undefined, [])).toBe('committed')
      await dying((holding) => holding.applied(claim))
      await advance(db, LEASE_MS + 1)
      const suspect = await alive.claimSuspect(options)
      if (suspect !== undefined) {
        const again = await inbox.openGuarded?.([{ mark: head, claim: suspect.claim, stopKey: 'order-1' }], OPTIONS)
        expect(await again?.ask()).toEqual(['duplicate'])
        await alive.discard(suspect.claim)
      }
      expect(single(await due()).mark.id).toBe(next.id)
      expect(await waiting()).toEqual([next.id])
    })
    expect(deaths).toBe(4)
  })

  test('B81: an override whose row outlives its commit does not run again after the new mark has expired', async () => {
    const { inbox } = mongodb(db)
    const { alive, head, quarantined } = sceneOf()
    const run = async (override: boolean) => {
      const open = await inbox.openGuarded?.([{ mark: head, override }], OPTIONS)
      await open?.commit(undefined, [])
      await advance(db, OPTIONS.retentionMs + 1)
      return await open?.ask()
    }
    await run(false)
    await alive.redrive([await quarantined()], { ...ACT, override: true })
    await advance(db, 1_000)
    expect([await run(true), await run(true)]).toEqual([['new'], ['duplicate']])
  })

  test('I16, R45: a redrive that dies loses nothing and runs nothing unaudited, and a second one finishes it', async () => {
    const deaths = await withEachDeath(async ({ alive, head, due, waiting, entries, audited, quarantined }, dying) => {
      const id = await quarantined()
      await dying((holding) => holding.redrive([id], REDRIVE))
      if ((await waiting()).length > 0) expect(await audited()).toBe(1)
      const isListed = (await entries()).length === 1
      expect(await alive.redrive([id], REDRIVE)).toEqual([isListed ? 'redriven' : 'absent'])
      expect([await waiting(), await entries(), await audited()]).toEqual([[head.id], [], 1])
      expect(single(await due()).delivery.body).toEqual(BODY)
    })
    expect(deaths).toBe(6)
  })

  test('I16: a discard that dies removes no entry unaudited, and a second one finishes it', async () => {
    const deaths = await withEachDeath(async ({ alive, entries, audited, quarantined }, dying) => {
      const id = await quarantined()
      await dying((holding) => holding.discardQuarantined([id], ACT))
      if ((await entries()).length === 0) expect(await audited()).toBe(1)
      await alive.discardQuarantined([id], ACT)
      expect([await entries(), await audited()]).toEqual([[], 1])
    })
    expect(deaths).toBe(4)
  })

  test('R45: a frozen redrive does not remove the entry of a message that has failed again meanwhile', async () => {
    const { alive, due, entries, quarantined, waiting } = sceneOf()
    const id = await quarantined()
    const frozen = holdingOf(async (number) => {
      // Before it: the act, its audit row, a piece and the waiting row.
      if (number === 4) await alive.quarantineClaimed(single(await due()).claim, { reason: 'refused' })
    })
    expect(await frozen.redrive([id], REDRIVE)).toEqual(['redriven'])
    expect([await waiting(), single(await entries()).reason]).toEqual([[], 'refused'])
    expect((await alive.readQuarantined(id))?.body).toEqual(BODY)
  })

  test('I8: a message is claimed although the one before it leaves while it arrives, also after a death', async () => {
    for (const dies of [false, true]) {
      const { alive, head, next, row, due } = sceneOf()
      await alive.wait([row(head)])
      const { claim } = single(await due())
      const late = holdingOf(async (number) => {
        if (number === 0) await alive.discard(claim)
        else if (dies) throw DEATH
      })
      if (dies) await expect(late.wait([row(next)])).rejects.toBe(DEATH)
      // The broker delivers a message again that was not acknowledged.
      expect(await (dies ? alive : late).wait([row(next)])).toEqual([dies ? 'stored' : 'waiting'])
      expect(single(await due()).mark.id).toBe(next.id)
    }
  })

  test('I8: a poll does not block a message whose predecessor leaves at that moment', async () => {
    const { alive, head, next, row, due, options } = sceneOf()
    await alive.wait([row(head)])
    const { claim } = single(await due())
    const second = await alive.claimDelivery(next, row(next).delivery, options)
    if (second.kind === 'claimed') await alive.postpone(second.claim, { reason: 'behind', dueInMs: 0 })
    const slow = holdingOf((number) => number === 0 && alive.discard(claim))
    expect((await slow.claimDue(options)).claimed).toEqual([])
    expect(single(await due()).mark.id).toBe(next.id)
  })

  test('I8: order of arrival holds if the clock steps back between two processes', async () => {
    const { alive, head, next, row, due } = sceneOf()
    await holdingOf().wait([row(head)])
    await db
      .collection<{ _id: string; seq: number }>(WAITING.name)
      .updateOne({ _id: head.id }, { $inc: { seq: 3.6e9 } })
    await alive.wait([row(next)])
    expect(single(await due()).mark.id).toBe(head.id)
  })

  test('R34: a message keeps its partition through waiting, quarantine and a redrive, and leaves no piece', async () => {
    const { alive, head, row, due, entries } = sceneOf()
    const pieces = await db.collection(PIECES.name).countDocuments()
    await alive.wait([row(head, { mark: { ...head, partition: 'tenant/7' } })])
    expect(await alive.wait([row(head)])).toEqual(['stored'])
    await alive.quarantineClaimed(single(await due()).claim, { reason: 'exhausted' })
    await alive.redrive([single(await entries()).id], REDRIVE)
    const { mark, claim, delivery } = single(await due())
    expect([mark.partition, delivery.body]).toEqual(['tenant/7', BODY])
    await alive.discard(claim)
    expect(await db.collection(PIECES.name).countDocuments()).toBe(pieces)
  })

  test('R34: a poll reads few rows, although hundreds wait for a key, a handler or their time', async () => {
    const { alive, head, next, row, due, options } = sceneOf()
    const many = (parts: Partial<NewWaiting>) =>
      Array.from({ length: 300 }, () => row(markOf('a', { consumer: options.consumer }), parts))
    await alive.wait([
      row(head, { dueInMs: 600_000 }),
      ...many({ reason: 'behind' }),
      ...many({ reason: 'no-handler', delivery: deliveryOf({ type: 'unknown' }) }),
      ...many({ dueInMs: 600_000, delivery: deliveryOf() }),
    ])
    const others = ['order-2', 'order-3'].map((orderingKey) => deliveryOf({ orderingKey }))
    await alive.wait([...many({ delivery: others[0] as never }), row(next, { delivery: others[1] as never })])
    await db.command({ profile: 2 })
    const claimed = await due({ types: ['order.created.v1'] })
    await db.command({ profile: 0 })
    expect(claimed.map(({ delivery }) => delivery.orderingKey)).toEqual(['order-2', 'order-3'])
    const calls = await db
      .collection<{ keysExamined?: number; docsExamined?: number }>('system.profile')
      .find()
      .toArray()
    const examined = calls.reduce((sum, call) => sum + (call.keysExamined ?? 0) + (call.docsExamined ?? 0), 0)
    expect(examined).toBeGreaterThan(0)
    expect(examined).toBeLessThan(100)
  })
})
