/** Messages that consumers of a release since 0.3.0 have kept, on all three stores. */
import { expect, test } from 'vitest'
import type { HandlerOf } from '../../src/domain/inbox/options.ts'
import type { LiveMessageContext } from '../../src/index.ts'
import { ACT, brokerWith, duplicate, type Loaded, received } from './shop.ts'

/** @param options - Those that the store needs for each consumer. */
export function messageCases(loaded: () => Loaded, options: object = {}): void {
  const idsFor = async (name: string, more: object = {}) =>
    (await received(brokerWith(name), name, loaded().once, { ...options, ...more })).map(({ id }) => id)

  test('the messages behind a failed one follow it in their order', async () => {
    expect(await idsFor('ordered', { orderBy: true })).toEqual(['first', 'second', 'third'])
  })

  test('a message that had no handler goes to the new one', async () => {
    expect(await idsFor('unhandled')).toEqual(['new type'])
  })

  test('`ifNewer` knows the stored version', async () => {
    const answers: boolean[] = []
    const handle: HandlerOf<LiveMessageContext<unknown>> = async ({ ifNewer }) => {
      answers.push(await ifNewer('order-7', 7), await ifNewer('order-7', 8))
    }
    await received(brokerWith('versions', duplicate()), 'versions', loaded().once, { ...options, handle })
    expect(answers).toEqual([false, true])
  })
}

/** Since 0.4.0. */
export function detailsCase(loaded: () => Loaded, options: object = {}): void {
  test.for(['detailed', 'detailed-sealed'])(
    'the message of %s has the details of its error, and is applied after a redrive',
    async (name) => {
      const once = loaded()[name === 'detailed' ? 'once' : 'sealed']
      const { id = '' } = (await once.admin.quarantined()).inbox.find(({ consumer }) => consumer === name) ?? {}
      expect(await once.admin.message({ id })).toMatchObject([{ errorDetails: expect.stringContaining('no tax rate') }])
      await once.admin.redriveMessages({ inbox: [id] }, ACT)
      expect(await received(brokerWith(name), name, once, options)).toMatchObject([{ id: 'detailed' }])
    },
  )
}

/** For the stores whose documents have a limit. */
export function piecesCase(loaded: () => Loaded, bytes: number, options: object = {}): void {
  test('a message that waits in pieces arrives whole', async () => {
    const messages = await received(brokerWith('large'), 'large', loaded().once, options)
    expect(messages.map((message) => Buffer.alloc(bytes).equals(message.bytes))).toEqual([true])
  })
}
