/** Two services on one schema take neither each other's events nor each other's ticks. */
import { randomUUID } from 'node:crypto'
import pg from 'pg'
import { describe, expect, onTestFinished, test } from 'vitest'
import { mongodb } from '../../../src/adapters/stores/mongodb/index.ts'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import type { Store } from '../../../src/contracts/store/store.ts'
import { readSubscriptions } from '../../../src/domain/listener/subscriptions.ts'
import { engineOf } from '../../../src/domain/operation/engine.ts'
import { living } from '../../../src/domain/process/presence.ts'
import { createOnce, OnceError, type Tick } from '../../../src/index.ts'
import { memory } from '../../../tools/memory/store/index.ts'
import { migratedDatabase } from '../../support/database.ts'
import { eventually } from '../../support/eventually.ts'
import { freshDatabase, sharedMongo } from '../../support/mongodb.ts'
import { brokerTo, RELAY_CLAIMS, relayOf } from '../../support/scenes/two-services.ts'

async function onPostgres(): Promise<Store<unknown>> {
  const database = await migratedDatabase()
  const pool = new pg.Pool({ connectionString: database.url })
  onTestFinished(() => pool.end().then(() => database.drop()))
  return postgres(pool) as Store<unknown>
}

async function onMongo(): Promise<Store<unknown>> {
  const store = mongodb((await freshDatabase(sharedMongo)).db)
  await store.migrate()
  return store as Store<unknown>
}

function processOn(store: Store<unknown>) {
  const warnings: string[] = []
  const once = createOnce({ store, onEvent: ({ code }) => void warnings.push(code) })
  onTestFinished(() => once.close())
  return Object.assign(once, { warnings })
}

/** While `isCut`, the rows of processes can be neither read nor written. */
function cutOff(store: Store<unknown>, code: 'STORE_UNAVAILABLE' | 'SCHEMA_MISSING' = 'STORE_UNAVAILABLE') {
  const link = { isCut: false, store }
  const refuse = () => Promise.reject(new OnceError(code, 'cut by a test'))
  link.store = {
    ...store,
    processes: async () => (link.isCut ? { read: refuse, write: refuse, ends: refuse } : store.processes!()),
  }
  return link
}

function claims(open: () => Promise<Store<unknown>>): void {
  test.for(RELAY_CLAIMS)('%s', async ([, claim]) => {
    const store = await open()
    await claim(() => processOn(store))
  })

  test('a relay with another destination starts after a crash, and is not refused meanwhile', async () => {
    const store = await open()
    const crashed = cutOff(store)
    await relayOf(() => processOn(crashed.store), brokerTo('old')).start()
    crashed.isCut = true
    await relayOf(() => processOn(store), brokerTo('new')).start()
    expect((await living(store, 'relay')).flatMap(({ names }) => names)).toEqual(['new'])
  })

  test('a row that is dated ahead replaces the earlier one of its id, and is read apart from the others', async () => {
    const rows = await (await open()).processes?.()
    const [one, other] = [randomUUID(), randomUUID()]
    await rows?.write(one, 'first', 60_000, 600_000)
    await rows?.write(other, 'other', 60_000, 700_000)
    await rows?.write(one, 'second', 60_000, 800_000)
    expect((await rows?.read(0, 10))?.map(({ sample }) => sample)).toEqual(['second', 'other'])
    expect(await rows?.read(60_000, 10)).toEqual([])
  })

  test('a schedule of another kind waits and is listed, and then continues without a gap', async () => {
    const store = await open()
    const ticks: [string, number][] = []
    const scheduleOf = (name: string) => {
      const once = processOn(store)
      const kind = once.define(name, { handler() {} })
      const note = (all: readonly Tick[]) => all.map(({ at }) => ticks.push([name, at.getTime()]))
      const onEvent = (event: object) => void ('ticks' in event && note(event.ticks as Tick[]))
      return once.schedule('clean-up', { everyMs: 1_000, kind, payload: null, onEvent })
    }
    const { admin } = processOn(store)
    const listed = async () => ((await admin.standstills()).findings ?? []).map(({ state, name }) => `${state} ${name}`)
    const [old, renamed] = [scheduleOf('old'), scheduleOf('renamed')]
    await old.start()
    await renamed.start()
    expect(await listed()).toEqual(['schedule-shared clean-up'])
    await eventually('four ticks', () => ticks.length >= 4)
    expect(ticks.filter(([name]) => name !== 'old')).toEqual([])
    await old.stop()
    await eventually('a tick of the new kind', () => ticks.some(([name]) => name === 'renamed'))
    await eventually('nothing is listed', async () => (await listed()).length === 0)
    expect(ticks.map(([, at]) => at - (ticks[0]?.[1] ?? 0))).toEqual(ticks.map((_, index) => index * 1_000))
  })
}

describe('on PostgreSQL', () => claims(onPostgres))
describe('in memory', () => claims(async () => memory()))
describe.skipIf(sharedMongo === undefined)('on MongoDB', () => claims(onMongo))

test('a relay that started during an outage takes no lane beside another service, and says why', async () => {
  const store = memory()
  const broker = brokerTo('shop')
  broker.outage()
  await relayOf(() => processOn(store), broker).start()
  const link = cutOff(store)
  const once = processOn(link.store)
  link.isCut = true
  const billing = relayOf(() => once, brokerTo('billing'))
  await billing.start()
  link.isCut = false
  await eventually('the warning', () => once.warnings.includes('relay-conflict'))
  expect((await billing.health()).lanes).toEqual([])
})

test('a relay that has started keeps its place when it meets one that is about to back off', async () => {
  const store = memory()
  const broker = brokerTo('shop')
  broker.outage()
  const once = processOn(store)
  await relayOf(() => once, broker).start()
  await (await store.processes?.())?.write(randomUUID(), '{"format":"relay","names":["billing"]}', 60_000, 60_000)
  broker.recover()
  await eventually('the warning', () => once.warnings.includes('relay-conflict'))
  expect((await living(store, 'relay')).flatMap(({ names }) => names).sort()).toEqual(['billing', 'shop'])
})

test('a relay whose role has no right on the rows of processes takes its lane', async () => {
  const link = cutOff(memory(), 'SCHEMA_MISSING')
  link.isCut = true
  const relay = relayOf(() => processOn(link.store), brokerTo('shop'))
  await relay.start()
  await eventually('the lane', async () => (await relay.health()).lanes.length === 1)
})

test('the relay of once.listen is refused too, and leaves no subscription', async () => {
  const store = memory()
  const listen = (name: string) =>
    processOn(store).listen(
      { [name]: { topics: [name], handle() {} } },
      { broker: brokerTo(name), brokerTopics: [], relay: { leaseMs: 3_000 } },
    )
  await listen('shop')
  await expect(listen('billing')).rejects.toThrow(/own schema/)
  const { stored } = await readSubscriptions(engineOf('test', processOn(store)))
  expect(JSON.stringify(stored)).not.toContain('billing')
})
