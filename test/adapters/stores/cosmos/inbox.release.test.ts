import { describe, expect, type TestContext, test } from 'vitest'
import type { CosmosTx } from '../../../../src/adapters/stores/cosmos/index.ts'
import type { ConsumerEvent, LiveMessageContext } from '../../../../src/index.ts'
import { isRealAccount } from '../../../support/azure/cosmos/account.ts'
import { type Fault, failure } from '../../../support/azure/cosmos/stand-in.ts'
import { eventually } from '../../../support/eventually.ts'
import { type CosmosOnce, cosmosScene, isCommit, isRead, meeting } from '../../../support/scenes/cosmos.ts'
import { busScene } from '../../../support/scenes/service-bus.ts'

type Handle = (context: LiveMessageContext<CosmosTx>) => unknown

const create: Handle = ({ tx, message }) => tx.create({ ...(message.body as object), id: message.id })
const KINDS = [
  ['a mark of its own', []],
  ['the mark in the order', ['orders']],
] as const

/** Gives a message to `once.inbox`, and returns the events that it caused. */
function inboxOf(once: CosmosOnce, handle: Handle = create, options: { attemptsMax?: number } = {}) {
  const events: ConsumerEvent[] = []
  const partition = (message: { id: string }) => message.id
  const onEvent = (event: ConsumerEvent) => void events.push(event)
  const inbox = once.inbox({ name: 'orders', partition, handle, whenFailed: 'store', onEvent, ...options })
  return async (id: string, body: object = { cents: 5 }) => {
    await inbox.receive({ id, body })
    return events
      .splice(0)
      .map((one) => ('cause' in one && one.cause !== undefined ? `${one.event}: ${one.cause}` : one.event))
  }
}

function inDocument(context: TestContext) {
  return cosmosScene(context, {}, { markInDocument: ['orders'] })
}

describe.for(KINDS)('%s', ([, markInDocument]) => {
  test('I9: a repeat is a duplicate, and other content is quarantined', async (context) => {
    const { once, database, stored } = await cosmosScene(context, {}, { markInDocument })
    const receive = inboxOf(once)
    expect([await receive('o-1'), await receive('o-1')]).toEqual([['applied'], ['duplicate']])
    expect(await receive('o-1', { cents: 6 })).toEqual(['mismatch', expect.stringMatching(/^quarantined/)])
    expect(await stored('o-1')).toMatchObject([{ id: 'o-1', cents: 5 }])
    expect(await database.documents('o-1', 'ours')).toHaveLength(1 - markInDocument.length)
  })

  test('I9: of six concurrent deliveries one is applied', async (context) => {
    const { another, stored } = await cosmosScene(context, {}, { markInDocument })
    const meet = meeting(6)
    const handle: Handle = async (given) => {
      await meet()
      create(given)
      given.tx.create({ id: crypto.randomUUID() })
    }
    const events = await Promise.all(Array.from({ length: 6 }, () => inboxOf(another(), handle)('o-1')))
    expect(events.flat().sort()).toEqual(['applied', ...Array(5).fill('duplicate')])
    expect(await stored('o-1')).toHaveLength(2)
  })

  test('a partition that is too long fails its message by name', async (context) => {
    const { once } = await cosmosScene(context, {}, { markInDocument })
    const events: ConsumerEvent[] = []
    const onEvent = (event: ConsumerEvent) => void events.push(event)
    const options = { name: 'orders', handle: create, whenFailed: 'store', attemptsMax: 1, onEvent } as const
    await once.inbox({ ...options, partition: () => 'x'.repeat(2_049) }).receive({ id: 'o-1', body: {} })
    expect(events).toMatchObject([{ event: 'quarantined', cause: expect.stringContaining('at most 2048 bytes') }])
  })

  test.skipIf(isRealAccount)(
    'I9: a 409 whose winner no read shows is neither applied nor acknowledged as a duplicate',
    async (context) => {
      const { once, another, database } = await cosmosScene(context, {}, { markInDocument })
      database.standIn.container(database.orders).replicaLsn = 0
      await inboxOf(once)('o-1')
      database.standIn.next(isRead, ...Array<Fault>(6).fill((apply) => apply({ stale: true })))
      expect(await inboxOf(another())('o-1', { cents: 6 })).toEqual(['mismatch', expect.stringMatching(/^quarantined/)])
      expect(database.standIn.armed).toBe(0)
    },
  )

  test.skipIf(isRealAccount)(
    'I9: two consumers store 12 orders once, through repeats, failures, lost answers and a stale replica',
    async (context) => {
      const { once, another, database, stored } = await cosmosScene(context, {}, { markInDocument })
      const { client, queue, source, holds } = await busScene(context)
      const { standIn } = database
      standIn.container(database.orders).replicaLsn = 0
      standIn.container(database.own).replicaLsn = 0
      for (const reply of [failure(408), failure(503), 'cut'] as const) {
        standIn.next(
          isCommit,
          (apply) => (apply(), reply),
          () => reply,
          () => failure(449),
          (apply) => apply(),
        )
      }
      const ids = Array.from({ length: 12 }, (_, index) => `o-${index}`)
      const handle: Handle = (given) => {
        if (given.message.id.endsWith('7') && given.message.attempt === 1) throw new Error('not yet')
        create(given)
        given.tx.create({ id: crypto.randomUUID() })
      }
      const options = { name: 'orders', source, handle, pollMs: 200, backoff: { minMs: 10, maxMs: 20 } }
      const consumers = [once, another()].map((one) => one.consumer({ ...options, partition: (message) => message.id }))
      await Promise.all(consumers.map((consumer) => consumer.start()))
      await client
        .createSender(queue)
        .sendMessages(ids.flatMap((messageId) => Array(3).fill({ messageId, body: { cents: 5 } })))
      await holds(0)
      const own = standIn.container(database.own)
      await eventually('no message waits', () => own.documents().every((one) => one['kind'] === 'periods'), 100_000)
      await Promise.all(consumers.map((consumer) => consumer.stop()))
      standIn.container(database.orders).replicaLsn = undefined
      expect((await Promise.all(ids.map(stored))).map((documents) => documents.length)).toEqual(ids.map(() => 2))
      expect(standIn.armed).toBe(0)
    },
  )
})

describe.skipIf(isRealAccount)('answers that the service may give', () => {
  test('I8: a message waits behind one that another process has stored, also on a replica without it', async (context) => {
    const { once, another, database, stored } = await cosmosScene(context)
    database.standIn.container(database.own).replicaLsn = 0
    const receive = async (on: CosmosOnce, id: string, handle: Handle) => {
      const inbox = on.inbox({ name: 'orders', partition: () => 'o-1', orderBy: true, whenFailed: 'store', handle })
      return (await inbox.receive({ id, orderingKey: 'o-1', body: {} })).outcome
    }
    // The first message of a process causes a write, whose answer would show it the newest state.
    const other = another()
    expect(await receive(other, 'first', () => {})).toBe('applied')
    expect(await receive(once, 'placed', () => expect.unreachable())).toBe('waiting')
    expect(await receive(other, 'paid', create)).toBe('waiting')
    expect(await stored('o-1')).toEqual([])
  })

  test('I9: a batch of one write that fails with 409 instead of 207 is a duplicate too', async (context) => {
    const { once, database } = await inDocument(context)
    const receive = inboxOf(once)
    await receive('o-1')
    database.standIn.next(isCommit, () => failure(409))
    expect(await receive('o-1')).toEqual(['duplicate'])
    expect(database.standIn.log.filter(isCommit)).toHaveLength(1)
  })

  test('ifNewer refuses an older version, also on a replica without the newer one', async (context) => {
    const { once, another, database, stored } = await cosmosScene(context)
    const orders = database.standIn.container(database.orders)
    orders.replicaLsn = 0
    const receive = (on: CosmosOnce, version: bigint) => {
      const handle: Handle = async ({ tx, ifNewer }) => {
        if (await ifNewer('price', version)) tx.upsert({ id: 'price', version: String(version) })
      }
      return on.inbox({ name: 'prices', partition: () => 'o-1', handle }).receive({ id: `m-${version}`, body: {} })
    }
    await receive(once, 2n ** 53n + 1n)
    expect(await receive(another(), 2n ** 53n)).toMatchObject({ outcome: 'applied' })
    orders.replicaLsn = undefined
    expect(await stored('o-1')).toMatchObject([{ version: '9007199254740993' }])
  })
})

test('an order keeps its mark through tx, and one that lost it is never created again', async (context) => {
  const { once, database } = await inDocument(context)
  const receive = inboxOf(once, (given) => {
    create(given)
    given.tx.replace({ id: given.message.id, state: 'new' })
  })
  await receive('o-1')
  await once.transaction({ scope: 'pay', key: 'k', partition: 'o-1', payload: null }, async ({ tx }) => {
    expect(await tx.read('o-1')).not.toHaveProperty('effectivelyOnce')
    tx.replace({ id: 'o-1', state: 'paid' })
  })
  expect(await receive('o-1')).toEqual(['duplicate'])
  await database.orders.items.upsert({ id: 'o-1', orderId: 'o-1', state: 'sent' })
  expect((await receive('o-1'))[0]).toBe('mismatch')
  expect(await database.documents('o-1')).toMatchObject([{ state: 'sent' }])
})

test('a duplicate whose handler reads first is refused at that read', async (context) => {
  const { once } = await inDocument(context)
  const receive = inboxOf(once, async (given) => {
    if ((await given.tx.read(given.message.id)) !== undefined) throw new Error('the order exists')
    create(given)
  })
  expect([await receive('o-1'), await receive('o-1')]).toEqual([['applied'], ['duplicate']])
})

test('a handler that does not create its order, and an id that no document can have, fail by name', async (context) => {
  const { once, stored } = await inDocument(context)
  const other = inboxOf(once, ({ tx }) => tx.create({ id: 'other' }), { attemptsMax: 1 })
  expect(await other('o-1')).toEqual([expect.stringMatching(/^quarantined: .*must call tx.create/)])
  expect(await inboxOf(once, create, { attemptsMax: 1 })('o/2')).toEqual([
    expect.stringMatching(/^quarantined: .*an id has no/),
  ])
  expect(await stored('o-1')).toEqual([])
})

test('a mismatch names the fields that differ from the order’s message', async (context) => {
  const secrets = { current: 'a', keys: { a: Buffer.alloc(32, 7) } }
  const { once } = await cosmosScene(context, { secrets }, { markInDocument: ['orders'] })
  const receive = inboxOf(once)
  await receive('o-1')
  expect((await receive('o-1', { cents: 6 }))[1]).toContain('cents')
})

test('a quarantined message of 3 MB is encrypted, and an operator in another process redrives it', async (context) => {
  const encryption = { current: 'a', keys: { a: Buffer.alloc(32, 7) } }
  const { once, another, database, stored } = await cosmosScene(context, { encryption })
  const text = 'a secret'.repeat(400_000)
  await inboxOf(once, () => expect.unreachable(), { attemptsMax: 1 })('o-1', { text })
  const [entry] = await database.store().inbox.listQuarantine({ limit: 1 })
  expect(
    Buffer.from((await database.store().inbox.readQuarantined(entry?.id ?? ''))?.body ?? []).includes('a secret'),
  ).toBe(false)
  const operator = another()
  expect((await operator.admin.quarantined()).inbox).toHaveLength(1)
  await operator.admin.redriveMessages({ inbox: [entry?.id ?? ''] }, { actor: 'ops', reason: 'mended' })
  const handle: Handle = ({ tx, message }) =>
    tx.create({ id: 'a', isWhole: (message.body as { text: string }).text === text })
  await operator.inbox({ name: 'orders', partition: (message) => message.id, handle, whenFailed: 'store' }).drain()
  expect(await stored('o-1')).toMatchObject([{ isWhole: true }])
})
