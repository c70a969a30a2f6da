import { describe, expect, test } from 'vitest'
import { Account } from '../../../../src/adapters/stores/cosmos/connection/call-runner.ts'
import { InternalPartition } from '../../../../src/adapters/stores/cosmos/connection/internal-partitions.ts'
import type { Broker, OutgoingMessage, PublishResult, RelayEvent } from '../../../../src/index.ts'
import { memoryBroker } from '../../../../tools/testing/index.ts'
import { isRealAccount } from '../../../support/azure/cosmos/account.ts'
import { type Fault, failure, type Request } from '../../../support/azure/cosmos/stand-in.ts'
import { eventually } from '../../../support/eventually.ts'
import { type CosmosOnce, cosmosScene, isCommit, onceOn } from '../../../support/scenes/cosmos.ts'
import { RELAY_CLAIMS } from '../../../support/scenes/two-services.ts'
import { expectOneTrace, ONE_TRACE } from '../../otel/through-broker.ts'

/** A relay whose polls take longer than `pollMs` does nothing else, and a busy machine is that slow. */
const FAST = { pollMs: 500, backoff: { minMs: 5, maxMs: 10 } }
const CONFIRMED: PublishResult = { kind: 'confirmed' }
const WAIT_MS = 100_000

interface Sent {
  readonly key: string
  readonly n: number
}

/** A broker that lists the messages which it confirms. */
function recording(answer: (sent: Sent) => PublishResult = () => CONFIRMED) {
  const sent: Sent[] = []
  const inner = memoryBroker()
  const broker: Broker = {
    name: 'recording',
    openPublisher: (options) =>
      Object.assign(inner.openPublisher(options), {
        publish: (message: OutgoingMessage, done: (result: PublishResult) => void) => {
          const { key, n } = JSON.parse(String(message.payload)) as Sent
          const result = answer({ key, n })
          if (result.kind === 'confirmed') sent.push({ key, n })
          setImmediate(() => done(result))
        },
      }),
  }
  /** The numbers of one key, in the order of their first arrival. */
  const of = (key: string) => [...new Set(sent.filter((one) => one.key === key).map(({ n }) => n))]
  return { broker, sent, of }
}

function add(once: CosmosOnce, key: string, from: number, count: number, text = '') {
  return once.transaction({ scope: 'a', key: `k-${from}`, partition: key, payload: null }, async ({ outbox }) => {
    for (const n of range(count, from))
      await outbox.add({ topic: 'order.changed', orderingKey: key, payload: { key, n, text } })
  })
}

const range = (count: number, from = 0) => Array.from({ length: count }, (_, index) => from + index)
const isCopy = ({ kind, body }: Request) => kind === 'batch' && JSON.stringify(body).includes('"kind":"message"')

test('I7, I8: the relay sends each message once and in order, also encrypted, on lanes and from large commits', async (context) => {
  const encryption = { current: 'a', keys: { a: Buffer.alloc(32, 7) } }
  const { once, database } = await cosmosScene(context, { encryption, outbox: { lanes: 3 } })
  const { broker, sent, of } = recording()
  await add(once, 'o-1', 0, 250)
  await add(once, 'o-1', 250, 1, 'x'.repeat(1_490_000))
  await add(once, 'o-1', 251, 2)
  for (const key of ['o-2', 'o-3', 'o-4']) await add(once, key, 0, 2)
  expect(JSON.stringify(await database.documents('o-2', 'ours'))).not.toContain('text')
  const relay = once.relay({ broker, ...FAST })
  await relay.start()
  await relay.drain(AbortSignal.timeout(WAIT_MS))
  expect([sent.length, of('o-1'), of('o-4')]).toEqual([259, range(253), [0, 1]])
  const ids = (await database.documents('o-1', 'ours')).map(({ id }) => String(id))
  expect(ids.filter((id) => id.includes('messages'))).toEqual([])
})

test.for(RELAY_CLAIMS)('%s', async ([, claim], context) => {
  await claim((await cosmosScene(context)).another)
})

test(ONE_TRACE, async (context) => {
  const { once } = await cosmosScene(context, { encryption: { current: 'a', keys: { a: Buffer.alloc(32, 7) } } })
  const broker = memoryBroker()
  broker.queue('billing', { topics: ['order.paid'] })
  await expectOneTrace(once, { broker, source: broker.source('billing'), partition: 'ada' })
})

test('SC28: a quarantined message stops its key across owners, until an operator in another process redrives it', async (context) => {
  const { once, another, database } = await cosmosScene(context)
  let isBroken = true
  const { broker, of } = recording(({ key, n }) =>
    isBroken && key === 'o-1' && n === 1 ? { kind: 'invalid', reason: 'no' } : CONFIRMED,
  )
  const options = { broker, ...FAST, strictOrder: true, stopKeyOnQuarantine: true }
  await add(once, 'o-1', 0, 150)
  const first = once.relay(options)
  await first.start()
  await first.drain(AbortSignal.timeout(WAIT_MS))
  await first.stop()
  isBroken = false
  await Promise.all([add(once, 'o-1', 150, 1), add(once, 'o-2', 0, 1)])
  const second = another().relay({ ...options, strictOrder: false })
  await second.start()
  await eventually('the other key is sent', () => of('o-2').length === 1, WAIT_MS)
  await second.drain(AbortSignal.timeout(WAIT_MS))
  expect(of('o-1')).toEqual([0])
  const ids = (await database.store().outbox.quarantined(10)).map(({ id }) => id)
  await another().admin.redriveMessages({ outbox: ids }, { actor: 'ops', reason: 'mended' })
  await eventually('the key goes on', () => of('o-1').length === 151, WAIT_MS)
  expect(of('o-1')).toEqual(range(151))
})

describe.skipIf(isRealAccount)('faults', () => {
  test('I7, I8: with three vanished owners, refusals, a split and a stale replica, no message is lost or late', async (context) => {
    const { once, database } = await cosmosScene(context)
    const { standIn } = database
    let publishes = 0
    const deaths: number[] = []
    const onEvent = (event: RelayEvent) => void (event.event === 'laneAcquired' && deaths.push(event.deaths))
    const { broker, of } = recording(() => (++publishes % 37 === 0 ? { kind: 'refused', reason: 'full' } : CONFIRMED))
    const keys = range(10).map((index) => `o-${index}`)
    standIn.container(database.own).replicaLsn = 0
    for (const round of range(4)) {
      for (const commit of range(2)) await Promise.all(keys.map((key) => add(once, key, round * 6 + commit * 3, 3)))
      if (round === 2) standIn.container(database.orders).split()
      const name = `owner-${round}`
      const relay = onceOn(database.store({}, name)).relay({
        broker,
        ...FAST,
        strictOrder: true,
        batchMax: 20,
        stopTimeoutMs: 0,
        onEvent,
      })
      context.onTestFinished(() => relay.stop())
      await relay.start()
      const goal = round === 3 ? 240 : round * 60 + 25
      await eventually(`${goal} messages are sent`, () => keys.flatMap(of).length >= goal, WAIT_MS)
      if (round === 3) break
      const isOwners = ({ headers }: Request) => String(headers['x-ms-useragent']).includes(name)
      standIn.next(isOwners, ...Array<Fault>(100).fill(() => failure(503)))
      await relay.stop()
      standIn.aheadMs += 60_000
    }
    expect(keys.map(of)).toEqual(keys.map(() => range(24)))
    expect(deaths).toEqual([0, 1, 1, 1].map((least) => expect.toSatisfy((count: number) => count >= least)))
  })

  test.for<[string, (request: Request) => boolean, Fault[]]>([
    ['a lost answer to the first batch of copies', isCopy, [(apply) => (apply(), 'cut')]],
    ['a lost answer to the last batch of copies', isCopy, [(apply) => apply(), (apply) => (apply(), failure(503))]],
    ['a failed batch of copies', isCopy, [(apply) => apply(), () => failure(408)]],
    ['a failed delete of the original', isCommit, Array<Fault>(3).fill(() => failure(503))],
    ['a failed read of the feed', ({ kind }) => kind === 'feed', [(apply) => apply(), () => failure(500)]],
    ['a failed read of the ranges', ({ kind }) => kind === 'ranges', [() => failure(500)]],
  ])('I7: after %s each message is sent once', async ([, matches, faults], context) => {
    const { once, another, database } = await cosmosScene(context)
    const { broker, sent } = recording()
    await add(once, 'o-1', 0, 120)
    database.standIn.next(matches, ...faults)
    const relay = another().relay({ broker, ...FAST })
    await relay.start()
    await eventually('all are sent', () => sent.length >= 120, WAIT_MS)
    await relay.drain(AbortSignal.timeout(WAIT_MS))
    expect([sent.map(({ n }) => n), database.standIn.armed]).toEqual([range(120), 0])
    expect(await database.documents('o-1', 'ours')).toHaveLength(1)
  })

  test('a relay publishes after the first hundred copies of a page, and sends each message once', async (context) => {
    const { once, database } = await cosmosScene(context)
    for (const from of [0, 300]) await add(once, 'o-1', from, 300)
    const copies: number[] = []
    const { broker, sent, of } = recording(() => {
      copies.push(database.standIn.log.filter(isCopy).length)
      return CONFIRMED
    })
    await once.relay({ broker, ...FAST }).start()
    await eventually('all are sent', () => of('o-1').length === 600, WAIT_MS)
    expect(copies[0]).toBeLessThanOrEqual(2)
    expect(sent.map(({ n }) => n)).toEqual(range(600))
  })

  test('at 400 request units a second and with slow answers, a backlog keeps its lane and is sent once', async (context) => {
    const { once, database } = await cosmosScene(context)
    const { standIn } = database
    await add(once, 'o-1', 0, 400)
    standIn.throughput.unitsPerSecond = 400
    standIn.delayMs = 10
    const { broker, sent } = recording()
    const events: string[] = []
    const relay = once.relay({ broker, ...FAST, onEvent: ({ event }) => void events.push(event) })
    await relay.start()
    await relay.drain(AbortSignal.timeout(3 * WAIT_MS))
    expect(sent.map(({ n }) => n)).toEqual(range(400))
    expect(events).not.toContain('laneLost')
    expect(standIn.throughput.throttled).toBeGreaterThan(0)
  })

  test('behind an import of the application, the oldest pending message is not 0 ms old', async (context) => {
    const { once, database } = await cosmosScene(context)
    database.standIn.container(database.orders).addOld(1)
    await once.migrate()
    for (const page of range(45)) {
      const creates = range(100).map((n) => ({
        operationType: 'Create',
        resourceBody: { id: `old-${page}-${n}`, orderId: 'acme' },
      }))
      database.standIn.container(database.orders).batch('["acme"]', creates)
    }
    const { outbox } = database.store()
    expect((await outbox.pending()).oldestMs).toBeGreaterThan(0)
    await eventually('the feed is read', async () => (await outbox.pending()).oldestMs === null, WAIT_MS)
  })

  test('I7: a copy that has failed halfway goes on with the next message, in another process', async (context) => {
    const { once, database } = await cosmosScene(context)
    await add(once, 'o-1', 0, 120)
    database.standIn.next(isCopy, (apply) => (apply(), 'cut'))
    await expect(database.store().outbox.read(0, [], 1_000, 1e9)).rejects.toThrow('STORE_UNAVAILABLE')
    const { rows } = await database.store().outbox.read(0, [], 1_000, 1e9)
    expect(rows.map(({ payload }) => (JSON.parse(payload) as Sent).n)).toEqual(range(120))
  })

  test('I7: a read of the feed ends although the first answer to each delete of an original is lost', async (context) => {
    const { once, database } = await cosmosScene(context)
    const keys = range(12).map((index) => `o-${index}`)
    await Promise.all(keys.map((key) => add(once, key, 0, 1)))
    for (const key of keys) {
      const isIts = (request: Request) => request.headers['x-ms-documentdb-partitionkey'] === `["${key}"]`
      database.standIn.next(isIts, (apply) => (apply(), 'cut'))
    }
    const { rows } = await database.store().outbox.read(0, [], 100, 1e9)
    expect([rows.length, database.standIn.armed]).toEqual([12, 0])
  })

  test('processes that read the feed at once copy each message once, also from a replica that still has the originals', async (context) => {
    const { once, database } = await cosmosScene(context)
    const keys = range(6).map((index) => `o-${index}`)
    await Promise.all(keys.map((key) => add(once, key, 0, 110)))
    const orders = database.standIn.container(database.orders)
    orders.replicaLsn = orders.lsn
    const readAll = async ({ outbox } = database.store()) => {
      for (let reads = 0; reads < 100; reads += 1) {
        const { rows, more } = await outbox.read(0, [], 10_000, 1e9)
        if (more !== true) return rows.length
      }
      return -1
    }
    await Promise.all([readAll(), readAll(), readAll()])
    expect(await readAll()).toBe(660)
  })

  test('I8: a reader goes on through a split, and messages outlive the default time to live', async (context) => {
    const { once, database } = await cosmosScene(context)
    const orders = database.standIn.container(database.orders)
    Object.assign(orders.settings, { defaultTtl: 60 })
    const { outbox } = database.store()
    const keys = range(12).map((index) => `o-${index}`)
    for (const round of range(3)) {
      await Promise.all(keys.map((key) => add(once, key, round, 1)))
      database.standIn.aheadMs += 600_000
      if (round === 1) orders.split()
      await outbox.read(0, [], 100, 1e9)
    }
    const sent = (await outbox.read(0, [], 100, 1e9)).rows.map(({ payload }) => JSON.parse(payload) as Sent)
    expect(keys.map((key) => sent.filter((one) => one.key === key).map(({ n }) => n))).toEqual(
      keys.map(() => [0, 1, 2]),
    )
    expect(database.standIn.log.some(({ reply }) => reply.status === 410)).toBe(true)
  })

  test('I5: after a response without etags the next write is still a compare-and-set', async (context) => {
    const { database } = await cosmosScene(context)
    const own = new InternalPartition(new Account(database.orders, database.own), 'outbox')
    database.standIn.next(
      ({ kind }) => kind === 'batch',
      (apply) => ({ ...apply(), body: [{ statusCode: 201 }] }),
    )
    const [etag] = (await own.swap([own.put('lane.0', 'lane', {})])) as string[]
    expect(etag).toMatch(/^".+"$/)
    expect(await own.swap([own.put('lane.0', 'lane', {}, etag)])).toBe(0)
  })

  test('I5: a step that arrives after a takeover changes nothing', async (context) => {
    const { once, database } = await cosmosScene(context)
    await add(once, 'o-1', 0, 1)
    const [{ outbox }, next] = [database.store(), database.store().outbox]
    const owned = await outbox.acquire(0, 'first', 30_000)
    const seqs = (await outbox.read(0, [], 10, 1e9)).rows.map(({ seq }) => seq)
    database.standIn.next(
      ({ kind }) => kind === 'batch',
      async (apply) => {
        database.standIn.aheadMs += 60_000
        await next.acquire(0, 'second', 30_000)
        return apply()
      },
    )
    expect(
      owned.kind === 'acquired' && (await outbox.settle(owned.lease, 30_000, seqs, { history: false, progress: true })),
    ).toBe('lost')
    expect((await next.read(0, [], 10, 1e9)).rows).toHaveLength(1)
  })
})

test.skipIf(isRealAccount)(
  'a partition that throttles its deletes stops no event, and a later relay deletes there',
  async (context) => {
    const { once, another, database } = await cosmosScene(context)
    const { broker, sent } = recording()
    const originals = async (key: string) =>
      (await database.documents(key, 'ours')).filter(({ id }) => String(id).includes('messages'))
    await add(once, 'hot', 0, 1)
    const { throughput } = database.standIn
    throughput.hotMs = ({ headers }) => (String(headers['x-ms-documentdb-partitionkey']).includes('"hot"') ? 1 : 0)
    const relay = once.relay({ broker, ...FAST })
    await relay.start()
    for (const n of range(2, 1)) {
      await add(once, 'other', n, 1)
      await eventually('the event is sent', () => sent.length === n + 1, WAIT_MS)
    }
    await relay.stop()
    throughput.hotMs = undefined
    expect([(await originals('hot')).length, await originals('other')]).toEqual([1, []])

    await another()
      .relay({ broker, ...FAST })
      .start()
    await eventually('the original is deleted', async () => (await originals('hot')).length === 0, WAIT_MS)
    expect(sent.map(({ n }) => n).sort((a, b) => a - b)).toEqual([0, 1, 2])
  },
)
