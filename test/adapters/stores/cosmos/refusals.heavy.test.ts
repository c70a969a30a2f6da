/** The statuses that the service documents, and how far each reaches. */
import { describe, expect, test } from 'vitest'
import type { ConsumerEvent } from '../../../../src/index.ts'
import { isRealAccount, openDatabase } from '../../../support/azure/cosmos/account.ts'
import { failure } from '../../../support/azure/cosmos/stand-in.ts'
import { eventually } from '../../../support/eventually.ts'
import { cosmosScene, isCommit, isRead } from '../../../support/scenes/cosmos.ts'
import { busScene } from '../../../support/scenes/service-bus.ts'

const PAY = { scope: 'pay', key: 'k-1', partition: 'o-1', payload: null }

describe.skipIf(isRealAccount)('refusals', () => {
  test('a full partition fails its own messages, and the consumer goes on with the others', async (context) => {
    const { once, database, stored } = await cosmosScene(context)
    const { client, queue, source, holds } = await busScene(context)
    database.standIn.container(database.orders).partitionBytesMax = 10_000
    await database.orders.items.create({ id: 'large', orderId: 'full', text: 'x'.repeat(10_000) })
    const events: ConsumerEvent[] = []
    await once
      .consumer({
        name: 'orders',
        source,
        prefetch: 1,
        concurrency: 1,
        attemptsMax: 1,
        partition: ({ id }) => id,
        handle: ({ tx }) => tx.create({ id: 'order' }),
        onEvent: (event) => void events.push(event),
      })
      .start()
    await client.createSender(queue).sendMessages(['full', 'other'].map((messageId) => ({ messageId, body: {} })))
    await eventually('the other partition has its order', async () => (await stored('other')).length === 1)
    await holds(0)
    expect(events.filter(({ event }) => event !== 'state')).toMatchObject([
      { event: 'quarantined', id: 'full', cause: expect.stringContaining('its partition is full') },
      { event: 'applied', id: 'other' },
    ])
    expect(events).not.toContainEqual(expect.objectContaining({ state: 'paused' }))
  })

  test('a 403 of one write in a batch is about its partition too', async (context) => {
    const { once, database } = await cosmosScene(context)
    database.standIn.next(isCommit, () => ({ status: 207, body: [{ statusCode: 403 }] }))
    await expect(once.transaction(PAY, () => {})).rejects.toThrow('its partition is full')
  })

  test('a full partition of the second container is an outage, so its message is not acknowledged', async (context) => {
    const { once, database } = await cosmosScene(context)
    database.standIn.container(database.own).partitionBytesMax = 0
    const handle = () => expect.unreachable()
    const inbox = once.inbox({ name: 'orders', partition: () => 'o-1', whenFailed: 'store', handle })
    await expect(inbox.receive({ id: 'm-1', body: {} })).rejects.toThrow(/`own` is full.*STORE_UNAVAILABLE/)
  })

  test.for([
    [401, 0, 'STORE_UNAVAILABLE', 'key or token'],
    [403, 0, 'STORE_UNAVAILABLE', 'firewall'],
    [403, 3, 'STORE_UNAVAILABLE', 'write region'],
    [403, 4002, 'STORE_UNAVAILABLE', 'Key Vault'],
    [403, 5302, 'SCHEMA_MISSING', 'Data Contributor'],
    [404, 1003, 'SCHEMA_MISSING', 'does not exist'],
    [404, 1013, 'STORE_UNAVAILABLE', '404/1013'],
    [408, 0, 'STORE_UNAVAILABLE', '408'],
    [410, 1000, 'STORE_UNAVAILABLE', '410/1000'],
    [500, 0, 'STORE_UNAVAILABLE', '500'],
  ] as const)('a read that gets %s/%s fails with %s, and no work runs', async ([status, sub, code, words], context) => {
    const { once, database } = await cosmosScene(context)
    database.standIn.next(isRead, ...Array.from({ length: 50 }, () => () => failure(status, sub)))
    const paying = once.transaction(PAY, () => expect.unreachable())
    await expect(paying).rejects.toMatchObject({ code, message: expect.stringContaining(words) })
  })

  test.for([
    [401, 0, 'SCHEMA_MISSING'],
    [403, 5300, 'SCHEMA_MISSING'],
    [403, 1028, 'SCHEMA_MISSING'],
    [403, 3, 'STORE_UNAVAILABLE'],
  ] as const)('a migrate whose new container gets %s/%s fails with %s', async ([status, sub, code], context) => {
    const database = await openDatabase()
    context.onTestFinished(() => database.close())
    database.standIn.next(
      ({ kind, method }) => kind === 'settings' && method === 'POST',
      () => failure(status, sub),
    )
    const words = code === 'SCHEMA_MISSING' ? 'Create it yourself' : 'write region'
    await expect(database.store().migrate()).rejects.toMatchObject({ code, message: expect.stringContaining(words) })
  })
})
