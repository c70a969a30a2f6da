/** Shared bodies, the events of steps, kept webhook events, and messages that are set aside or forgotten, since release 0.7.0. */
import { expect, test } from 'vitest'
import { webhook } from '../../src/adapters/frameworks/fetch/index.ts'
import { custom } from '../../src/adapters/webhooks/index.ts'
import type { LiveListener, LiveOnce } from '../../src/index.ts'
import { memoryBroker } from '../../tools/testing/index.ts'
import { ACT, again, brokerWith, drained, duplicate, jobOf, type Loaded, received } from './shop.ts'

export function keptEventCases(by: () => LiveOnce<unknown>, suffix: string): void {
  test("a step's large event reaches both listeners once, with its id, and the step's job runs", async () => {
    const heard: unknown[] = []
    const listener: LiveListener<unknown> = {
      topics: [`large${suffix}`],
      handle: ({ message }) => void heard.push([message.id, message.body]),
    }
    const sender = jobOf(by(), `sender${suffix}`, (op) => op.transaction('send', again))
    const caused = jobOf(by(), `caused${suffix}`, () => {})
    expect([await sender.work(), await caused.work()]).toEqual(['succeeded', 'succeeded'])
    const listeners = await by().listen(
      { [`large-mail${suffix}`]: listener, [`large-stock${suffix}`]: listener },
      { broker: memoryBroker(), brokerTopics: [] },
    )
    await listeners.drain()
    await listeners.stop()
    const { value: id } = (await sender.outcome()) as { value: string }
    expect(heard).toEqual(Array(2).fill([id, 'x'.repeat(8_192)]))
  })

  test('a failed webhook event, one without a scope and one of another type are each applied once', async () => {
    const applied: string[] = []
    const from = custom<{ id: string; type: string }>({
      name: `kept${suffix}`,
      signature: 'none',
      id: ({ payload }) => payload.id,
      type: ({ payload }) => payload.type,
    })
    const route = webhook(by(), { from, scope: () => from.name, writes: 'none' }, ({ id, type }) => {
      applied.push(`${id} ${type}`)
    })
    const unfinished = () => by().admin.unfinished({ states: ['processing', 'parked'], limit: 1_000 })
    const kept = async () => (await unfinished()).filter(({ kind }) => kind === route.parked.name)
    // The jobs of failed events would wait until the provider has given up.
    for (const { id } of await kept()) await by().admin.redrive({ id }, ACT)
    await drained(by().worker({ kinds: [route.parked] }))
    const events = ['failed paid', 'shared refunded', 'unscoped paid']
    expect([applied.toSorted(), await kept()]).toEqual([events, []])

    for (const [id, type] of [...events, 'shared paid'].map((event) => event.split(' '))) {
      const post = {
        method: 'POST',
        headers: { 'content-type': 'application/json' },
        body: JSON.stringify({ id, type }),
      }
      expect((await route(new Request('http://shop.test/kept', post))).ok).toBe(true)
    }
    expect([applied.toSorted(), await kept()]).toEqual([events, []])
  })
}

export function keptMessageCases(loaded: () => Loaded): void {
  test('a message that was set aside goes to its new handler, with its ordering key', async () => {
    const messages = await received(brokerWith('aside'), 'aside', loaded().once)
    expect(messages).toMatchObject([{ id: 'new type', orderingKey: 'order-7' }])
  })

  test('an old message is quarantined only if its mark may have been purged', async () => {
    const { once } = loaded()
    const madeAt = (id: string, date: string) => ({ ...duplicate(), id, createdAtMs: Date.parse(date) })
    const broker = brokerWith('forgetful', madeAt('applied', '2020-01-09'), madeAt('later', '2020-02-01'))
    expect(await received(broker, 'forgetful', once)).toMatchObject([{ id: 'later' }])
    const { inbox } = await once.admin.quarantined()
    expect(inbox.filter(({ consumer }) => consumer === 'forgetful')).toMatchObject([{ reason: 'expired' }])
  })
}
