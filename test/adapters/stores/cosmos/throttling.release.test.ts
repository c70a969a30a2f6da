/** A 429 that outlasts the retries of Azure's client. With `attemptsMax: 1`, one counted attempt would quarantine a message. */
import { describe, expect, type TestContext, test } from 'vitest'
import type { ConsumerEvent } from '../../../../src/index.ts'
import { isRealAccount } from '../../../support/azure/cosmos/account.ts'
import type { Request } from '../../../support/azure/cosmos/stand-in.ts'
import { cosmosScene, isCommit } from '../../../support/scenes/cosmos.ts'
import { busScene } from '../../../support/scenes/service-bus.ts'

const isIn = (key: string, { headers }: Request) => String(headers['x-ms-documentdb-partitionkey']).includes(`"${key}"`)
const isHot = (request: Request) => isIn('hot', request)

/** The id `hot-1` has the partition and the ordering key `hot`. */
async function shop(context: TestContext, prefetch = 1) {
  const bus = await busScene(context, { lockDuration: 'PT300S' })
  const warnings: string[] = []
  const warn = (_: object, message: string) => warnings.push(message)
  const { once, database } = await cosmosScene(context, { quiet: false, logger: { info() {}, warn, error: warn } })
  const events: ConsumerEvent[] = []
  const keyOf = ({ id }: { readonly id: string }) => id.replace(/-\d$/, '')
  const consumer = once.consumer({
    name: 'orders',
    source: bus.source,
    prefetch,
    concurrency: 1,
    attemptsMax: 1,
    partition: keyOf,
    orderBy: keyOf,
    async handle({ tx, message }) {
      await tx.read('stock')
      tx.create({ id: message.id })
    },
    onEvent: (event) => void events.push(event),
  })
  const idsOf = (name: string) => events.flatMap((one) => (one.event === name && 'id' in one ? [one.id] : []))
  return {
    ...bus,
    consumer,
    warnings,
    idsOf,
    throttle: (matches: (request: Request) => boolean, waitMs = 1) => {
      database.standIn.throughput.hotMs = (request) => (matches(request) ? waitMs : 0)
    },
    send: (...ids: string[]) =>
      bus.client.createSender(bus.queue).sendMessages(ids.map((messageId) => ({ messageId, body: {} }))),
    hasPaused: () => events.some((one) => one.event === 'state' && one.state === 'paused'),
    applies: (id: string) => bus.scene.eventually(`${id} is applied`, () => idsOf('applied').includes(id)),
  }
}

describe.skipIf(isRealAccount).concurrent('lasting throttling', () => {
  test.for<[string, (request: Request) => boolean, number]>([
    ['every request', isHot, 1],
    ['the commit', (request) => isHot(request) && isCommit(request), 1],
    ["the handler's read", (request) => isHot(request) && request.id === 'stock', 1],
    ['beyond the time limit of a request', isHot, 2_000],
  ])('I8: of one partition delays only its messages, in their order (%s)', async ([, matches, waitMs], context) => {
    const { consumer, throttle, send, applies, idsOf, hasPaused, warnings } = await shop(context)
    await consumer.start()
    throttle(matches, waitMs)
    await send('hot-1', 'other-1')
    await applies('other-1')
    throttle(() => false)
    await send('hot-2')
    await applies('hot-2')
    expect([idsOf('applied'), hasPaused()]).toEqual([['other-1', 'hot-1', 'hot-2'], false])
    expect(warnings).toContainEqual(expect.stringContaining('its partition is throttled'))
  })

  test('of redelivered messages and of their retries counts no attempt and stops no other', async (context) => {
    const { consumer, throttle, send, applies, idsOf, hasPaused, scene, source } = await shop(context, 3)
    await send('hot-1', 'hot-2', 'other-1')
    const earlier = await scene.read(source, 3)
    await earlier.has(3)
    await earlier.subscription.close()
    throttle(isHot)
    await consumer.start()
    await applies('other-1')
    await scene.eventually('a retry', () => idsOf('waiting').filter((id) => id === 'hot-1').length > 1)
    throttle(() => false)
    await applies('hot-2')
    expect([idsOf('applied'), hasPaused()]).toEqual([['other-1', 'hot-1', 'hot-2'], false])
  })

  test('of the partition that a consumer probes does not prevent its start', async (context) => {
    const { consumer, throttle, send, applies } = await shop(context)
    throttle((request) => isIn('effectively-once', request))
    await send('other-1')
    await Promise.all([consumer.start(), applies('other-1')])
  })

  test('of the whole account pauses the consumer, and leaves its messages with the broker', async (context) => {
    const { consumer, throttle, send, applies, idsOf, hasPaused, scene, holds } = await shop(context)
    await consumer.start()
    let hasBegun = false
    throttle((request) => (hasBegun ||= isHot(request)))
    await send('hot-1', 'other-1')
    await scene.eventually('the pause', hasPaused)
    await holds(2)
    throttle(() => false)
    await Promise.all([applies('hot-1'), applies('other-1')])
    expect(idsOf('quarantined')).toEqual([])
  })
})
