/** An ordering key holds until its message is applied or a person has decided. */
import { afterEach, beforeEach, expect, test } from 'vitest'
import { eventReceiver } from '../../../src/adapters/frameworks/nestjs/microservice.ts'
import type { HandlerOf } from '../../../src/domain/inbox/options.ts'
import { createOnce, type LiveMessageContext, unprocessable } from '../../../src/index.ts'
import type { StoreHarness } from '../../../tools/conformance/store/harness.ts'
import { eventually } from '../../support/eventually.ts'
import { openScene, QUICK, type Scene, type SceneOptions } from '../../support/scenes/inbox.ts'

const ANN = { actor: 'ann', reason: 'fixed' }

export function stoppedKeyTests(harness: StoreHarness): void {
  let scene: Scene
  let once: ReturnType<typeof createOnce>
  let ran: string[]
  let isFixed: boolean
  beforeEach(async () => {
    scene = await openScene(harness)
    once = createOnce({ store: scene.opened.store, quiet: true })
    ran = []
    isFixed = false
  })
  afterEach(async () => {
    await once.close()
    await scene.close()
  })

  /** The key of `ann-2` is `ann`. */
  const of = (id: string, payload = '{}') => ({ id, orderingKey: id.replace(/-\d+$/, ''), payload })
  const ALL = ['ann-1', 'ann-2', 'ann-3', 'ann-4', 'bob-1']
  const ofAnn = () => ran.filter((id) => id.startsWith('ann'))
  const hasRun = (count: number) => eventually(`${count} have run`, () => ran.length >= count)
  const entries = async () => (await once.admin.quarantined()).inbox
  const check = ({ id, body }: { readonly id: string; readonly body: unknown }) => {
    if (id === 'ann-2' && !isFixed) throw new Error(`a bug with ${typeof body}`)
  }
  const handle: HandlerOf<LiveMessageContext<unknown>> = ({ message }) => {
    check(message)
    ran.push(message.id)
  }
  const handleBatch: SceneOptions['handleBatch'] = ({ messages }) => {
    messages.forEach(check)
    ran.push(...messages.map(({ id }) => id))
  }
  const typeOf: SceneOptions['typeOf'] = (message) => {
    check(message)
    return 'bet'
  }
  /** Resolves with the id of the entry of `ann-2`, after the other keys have run. */
  const stopped = async () => {
    await eventually('two messages wait for an entry', async () => (await entries())[0]?.waitingBehind === 2)
    await hasRun(2)
    expect(ran.toSorted()).toEqual(['ann-1', 'bob-1'])
    return (await entries())[0]?.id ?? ''
  }
  const redriveAndFinish = async (id: string) => {
    isFixed = true
    await once.admin.redriveMessages({ inbox: [id] }, ANN)
    await hasRun(5)
    expect(ofAnn()).toEqual(['ann-1', 'ann-2', 'ann-3', 'ann-4'])
  }

  test.each<[string, SceneOptions]>([
    ['its failures', { handle }],
    ['its only attempt', { handle, attemptsMax: 1 }],
    ['its failures in batches', { handleBatch }],
    ['an error of typeOf', { handle, typeOf }],
    ['an error of typeOf in a batch', { handleBatch, typeOf }],
    ['its failures, with eager: false', { handle, eager: false }],
  ])('I8: a message that is quarantined after %s holds its key until its redrive', async (_how, options) => {
    await scene.publish(...ALL.map((id) => of(id)))
    await scene.consume({ attemptsMax: 2, ...options })
    await redriveAndFinish(await stopped())
  })

  test.each<[string, SceneOptions]>([
    ['alone', { handle }],
    ['in a batch', { handleBatch }],
  ])('I8: a body that is not JSON %s holds the later messages of its key until its discard', async (_how, options) => {
    await scene.publish(...ALL.map((id) => of(id, id === 'ann-2' ? '{' : '{}')))
    await scene.consume(options)
    await once.admin.discardMessages({ inbox: [await stopped()] }, ANN)
    await hasRun(4)
    expect(ofAnn()).toEqual(['ann-1', 'ann-3', 'ann-4'])
  })

  test("I8: with otherTypes: 'quarantine', a type without a handler holds its key", async () => {
    await scene.publish(...ALL.map((id) => ({ ...of(id), topic: id === 'ann-2' ? 'bet.v2' : 'bet.v1' })))
    const before = await scene.consume({ handlers: { 'bet.v1': handle }, otherTypes: 'quarantine' })
    const id = await stopped()
    await before.stop()
    await scene.consume({ handle })
    await redriveAndFinish(id)
  })

  test('I8: a message that is sent again after the repair runs before the later ones of its key', async () => {
    await scene.publish(...ALL.map((id) => of(id)))
    await scene.consume({ handle, attemptsMax: 2 })
    await stopped()
    isFixed = true
    await scene.publish(of('ann-2'))
    await hasRun(5)
    expect(ofAnn()).toEqual(['ann-1', 'ann-2', 'ann-3', 'ann-4'])
  })

  test('I8: after the undo of its redrive, a message holds its key again', async () => {
    await scene.publish(...ALL.map((id) => of(id)))
    const before = await scene.consume({ handle, attemptsMax: 2 })
    const id = await stopped()
    await before.stop()
    await once.admin.redriveMessages({ inbox: [id] }, ANN)
    expect(await once.admin.undo({ redrive: { inbox: id } }, ANN)).toBe('undone')
    await scene.consume({ handle })
    await redriveAndFinish(await stopped())
  })

  test.each<[string, SceneOptions]>([
    ['stopKeyOnQuarantine: false', { handle, stopKeyOnQuarantine: false }],
    ['stopKeyOnQuarantine: false and an error of typeOf', { handle, typeOf, stopKeyOnQuarantine: false }],
    ['stopKeyOnWaiting: false', { handle, stopKeyOnWaiting: false }],
    [
      'unprocessable',
      { handle: (context) => (context.message.id === 'ann-2' ? Promise.reject(unprocessable('no')) : handle(context)) },
    ],
  ])('with %s, the key of a quarantined message continues', async (_how, options) => {
    await scene.publish(...ALL.map((id) => of(id)))
    await scene.consume({ attemptsMax: 2, ...options })
    await hasRun(4)
    await eventually('the entry exists', async () => (await entries()).length > 0)
    expect(await entries()).toMatchObject([{ messageId: 'ann-2', waitingBehind: undefined }])
  })

  test('the lists show a message that stops its key once, with the number of those that wait for it', async () => {
    await scene.publish(...ALL.map((id) => of(id)))
    await scene.consume({ handle, attemptsMax: 2 })
    await stopped()
    const listed = async (waiting: boolean) => (await once.admin.matching({ of: 'inbox', waiting })).items
    expect(await listed(false)).toMatchObject([{ messageId: 'ann-2', waitingBehind: 2 }])
    expect(await listed(true)).toMatchObject([{ messageId: 'ann-3' }, { messageId: 'ann-4' }])
    const { standstills: groups } = await once.admin.standstills()
    expect(
      groups
        .filter(({ of }) => of === 'inbox')
        .map(({ state, count }) => `${state} ${count}`)
        .toSorted(),
    ).toEqual(['key-stopped 2', 'quarantined 1'])
    const { left } = await once.admin.erase({ messages: { orderingKey: 'ann' } }, ANN)
    expect(left.map(({ reason }) => reason).toSorted()).toEqual(['quarantined', 'waiting', 'waiting'])
  })

  test.each([
    [undefined, ['ann-1', 'ann-2', 'ann-3', 'ann-4']],
    [false, ['ann-1', 'ann-3', 'ann-4', 'ann-2']],
  ])(
    'I8: a listener with stopKeyOnQuarantine: %s applies a redriven event as in %j',
    async (stopKeyOnQuarantine, order) => {
      const { pollMs, backoff } = QUICK
      const named: typeof handle = (context) =>
        handle({ ...context, message: { ...context.message, id: String(context.message.body), body: null } })
      const bonus = { topics: ['bet'], handle: named, attemptsMax: 2, pollMs, backoff, stopKeyOnQuarantine }
      await once.listen({ bonus })
      await once.transaction({ scope: 'bets', key: crypto.randomUUID(), payload: null }, async ({ outbox }) => {
        for (const id of ALL) await outbox.add({ topic: 'bet', orderingKey: of(id).orderingKey, payload: id })
      })
      await (stopKeyOnQuarantine === false ? hasRun(4) : stopped())
      isFixed = true
      await once.admin.redriveMessages({ inbox: (await entries()).map(({ id }) => id) }, ANN)
      await hasRun(5)
      expect(ofAnn()).toEqual(order)
    },
  )

  test('I8: an inbox stores a failed message that has a key and those behind it, and returns one without a key', async () => {
    const inbox = once.inbox({ name: 'billing', handle })
    const receipts = await Promise.all(
      ALL.map((id) => inbox.receive({ id, orderingKey: of(id).orderingKey, body: {} })),
    )
    expect(receipts.map(({ outcome }) => outcome)).toEqual(['applied', 'waiting', 'waiting', 'waiting', 'applied'])
    await expect(once.inbox({ name: 'other', handle }).receive({ id: 'ann-2', body: {} })).rejects.toThrow('a bug')
    isFixed = true
    await scene.inbox.hasten('billing')
    await inbox.drain()
    expect(ofAnn()).toEqual(['ann-1', 'ann-2', 'ann-3', 'ann-4'])
  })

  test('I8: the receiver for NestJS acknowledges a failed event with a key, and no later one overtakes it', async () => {
    const inbox = once.inbox({ name: 'billing', handle })
    const receive = eventReceiver(inbox, { transport: 5, options: { noAck: false, queue: 'bets' } })
    const settled: string[] = []
    const channel = { ack: () => settled.push('ack'), nack: () => settled.push('nack') }
    const deliver = (messageId: string) => {
      const properties = { messageId, headers: { 'eo-ordering-key': 'ann' } }
      const message = { content: Buffer.from('{}'), fields: { routingKey: 'bet', redelivered: false }, properties }
      const context = { getMessage: () => message, getPattern: () => 'bet', getChannelRef: () => channel }
      return receive(context)
    }
    await Promise.all(['ann-2', 'ann-3'].map(deliver))
    expect([settled, ran]).toEqual([['ack', 'ack'], []])
    isFixed = true
    await scene.inbox.hasten('billing')
    await inbox.drain()
    expect(ran).toEqual(['ann-2', 'ann-3'])
  })

  test.each<[string, SceneOptions]>([
    ['handle', { handle }],
    ['handleBatch', { handleBatch }],
  ])('%s of a consumer does not start for a message that was applied', async (_how, options) => {
    await scene.consume(options)
    for (const _ of [1, 2, 3]) {
      await scene.publish({ id: 'bob-1' }, { id: 'bob-1' }, of('bob-2'))
      await scene.settled()
    }
    expect(ran.toSorted()).toEqual(['bob-1', 'bob-2'])
  })

  test('the handler of an inbox does not start for a message that was applied', async () => {
    const inbox = once.inbox({ name: 'billing', handle })
    for (const _ of [1, 2, 3]) await inbox.receive({ id: 'bob-1', body: {} })
    expect(ran).toEqual(['bob-1'])
  })
}
