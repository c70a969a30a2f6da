/** The option `otherTypes`: messages whose type has no handler. */
import { afterEach, beforeEach, describe, expect, test } from 'vitest'
import type { HandlerOf } from '../../../src/domain/inbox/options.ts'
import type { LiveMessageContext } from '../../../src/index.ts'
import { eventually } from '../../support/eventually.ts'
import { openScene, type Scene, STORES } from '../../support/scenes/inbox.ts'

describe.each(Object.entries(STORES))('on %s', (_name, harness) => {
  let scene: Scene
  let versions: unknown[]
  beforeEach(async () => {
    scene = await openScene(harness)
    versions = []
  })
  afterEach(() => scene.close())

  const paid: HandlerOf<LiveMessageContext<unknown>> = async ({ message, ifNewer }) => {
    if (await ifNewer('order', message.body as number)) versions.push(message.body)
  }
  const options = { handlers: { paid }, orderBy: true } as const
  const message = (topic: string, n: number) => ({ id: `m-${n}`, topic, orderingKey: 'order', payload: String(n) })
  const quarantined = () => scene.inbox.listQuarantine({ limit: 10 })

  test.each(['ignore', 'quarantine'] as const)(
    '%s frees a key that already waits, in its order',
    async (otherTypes) => {
      const before = await scene.consume(options)
      await scene.publish(message('paid', 1), message('packed', 2), message('paid', 3), message('packed', 4))
      await scene.settled()
      await before.stop()
      expect(versions).toEqual([1])
      await scene.publish(message('paid', 5), message('packed', 6), message('paid', 7))
      await scene.consume({ ...options, otherTypes, stopKeyOnQuarantine: otherTypes === 'ignore' })
      await eventually('the last one is applied', () => scene.reported('applied').some(({ id }) => id === 'm-7'))
      expect(versions).toEqual([1, 3, 5, 7])
      expect({
        ignore: scene.reported('applied').flatMap(({ id, ignored }) => (ignored ? [id] : [])),
        quarantine: (await quarantined()).map(({ messageId }) => String(messageId)).sort(),
      }).toEqual({ ignore: [], quarantine: [], [otherTypes]: ['m-2', 'm-4', 'm-6'] })
      expect(await scene.inbox.listWaiting({ limit: 10 })).toEqual([])
    },
  )

  test('a repeat of an ignored message is a duplicate, and a quarantined one can be redriven to a new handler', async () => {
    const ignoring = await scene.consume({ handlers: { paid }, otherTypes: 'ignore' })
    await scene.publish(message('packed', 1))
    await scene.settled()
    await ignoring.stop()
    const strict = await scene.consume({ handlers: { paid }, otherTypes: 'quarantine' })
    await scene.publish(message('packed', 1), message('packed', 2))
    await scene.settled()
    await strict.stop()
    const entries = await quarantined()
    expect(entries).toMatchObject([{ messageId: 'm-2', lastError: expect.stringContaining('no handler') }])
    const ids = entries.map(({ id }) => id)
    await scene.inbox.redrive(ids, { actor: 'ann', reason: 'handler added', override: false })
    await (await scene.consume({ handlers: { packed: paid } })).drain({ quietMs: 0 })
    expect(versions).toEqual([2])
    expect(() => scene.make({ otherTypes: 'ignore' })).toThrow('otherTypes needs handlers')
  })
})
