/**
 * The order of a key, while a message of it runs, waits or is in quarantine.
 */
import { afterEach, beforeEach, describe, expect, test } from 'vitest'
import { eventually } from '../../support/eventually.ts'
import { openScene, type Scene, STORES } from '../../support/scenes/inbox.ts'

describe.each(Object.entries(STORES))('order of a key on %s', (name, harness) => {
  let scene: Scene
  beforeEach(async () => {
    scene = await openScene(harness)
  })
  afterEach(() => scene.close())

  test('I8: messages of one key never run at once and keep their order, other keys go on', async () => {
    const log: string[] = []
    let together = 0
    const running = new Set<string>()
    await scene.publish(
      ...Array.from({ length: 24 }, (_, index) => ({
        id: `${'abc'[index % 3]}-${index}`,
        orderingKey: 'abc'[index % 3] ?? null,
      })),
    )
    await scene.consume({
      concurrency: 6,
      handle: async ({ tx, message }) => {
        const key = message.orderingKey ?? ''
        expect(running.has(key)).toBe(false)
        running.add(key)
        together = Math.max(together, running.size)
        await scene.write(tx, message.id)
        log.push(message.id)
        running.delete(key)
      },
    })
    await scene.settled()
    expect(together).toBeGreaterThan(1)
    for (const key of 'abc') {
      const numbers = log.filter((id) => id.startsWith(key)).map((id) => Number(id.slice(2)))
      expect(numbers).toEqual(numbers.toSorted((a, b) => a - b))
      expect(numbers.length).toBe(8)
    }
  })

  test('SC46, I8: while a message of a key waits, later ones wait too; other keys go on; then order is kept', async () => {
    const log: string[] = []
    let broken = true
    const key = { orderingKey: 'k' }
    await scene.publish(
      { id: 'k1', ...key },
      { id: 'k2', ...key },
      { id: 'other', orderingKey: 'o' },
      { id: 'k3', ...key },
    )
    await scene.consume({
      handle: async ({ tx, message }) => {
        if (message.id === 'k1' && broken) throw new Error('not yet')
        await scene.write(tx, message.id)
        log.push(message.id)
      },
      attemptsMax: 1_000,
    })
    await scene.settled()
    await eventually('the others wait', async () => (await scene.inbox.listWaiting({ limit: 10 })).length === 3)
    expect(log).toEqual(['other'])
    broken = false
    await eventually('all are applied', () => log.length === 4)
    expect(log).toEqual(['other', 'k1', 'k2', 'k3'])
    expect(scene.reported('waiting').filter((event) => event.reason === 'behind').length).toBeGreaterThanOrEqual(2)
  })

  test('SC46, I8: with stopKeyOnWaiting off, later messages of the key pass', async () => {
    const log: string[] = []
    const key = { orderingKey: 'k' }
    await scene.publish({ id: 'k1', ...key }, { id: 'k2', ...key })
    await scene.consume({
      stopKeyOnWaiting: false,
      handle: ({ message }) => {
        if (message.id === 'k1') throw new Error('never')
        log.push(message.id)
      },
    })
    await scene.settled()
    expect(log).toEqual(['k2'])
  })

  test('SC46, I8: with stopKeyOnQuarantine: false, a key goes on after its head is quarantined', async () => {
    const log: string[] = []
    const key = { orderingKey: 'k' }
    await scene.publish({ id: 'k1', ...key }, { id: 'k2', ...key }, { id: 'k3', ...key })
    await scene.consume({
      attemptsMax: 3,
      stopKeyOnQuarantine: false,
      handle: ({ message }) => {
        if (message.id === 'k1') throw new Error('never')
        log.push(message.id)
      },
    })
    await eventually('the others are applied', () => log.length === 2)
    expect(log).toEqual(['k2', 'k3'])
    expect(await scene.inbox.listQuarantine({ limit: 10 })).toMatchObject([{ messageId: 'k1' }])
  })
})
