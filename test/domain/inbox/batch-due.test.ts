/** Messages that come back from the waiting table while deliveries are handled in batches. */
import { describe, expect, test } from 'vitest'
import { eventually } from '../../support/eventually.ts'
import { openScene, STORES, wrapped } from '../../support/scenes/inbox.ts'

describe.each(Object.entries(STORES))('on %s', (_store, harness) => {
  test.each([
    ['without keys', undefined],
    ['of one key', 'k'],
  ])('SC46, I12: messages %s that are due together, and new deliveries, are all applied', async (_name, key) => {
    const scene = await openScene(harness)
    try {
      const failing = ['f1', 'f2', 'f3', 'f4']
      const seen = new Set<string>()
      await scene.consume({
        concurrency: 4,
        batchMax: 10,
        backoff: { minMs: 1, maxMs: 1 },
        ...(key === undefined ? {} : { orderBy: true }),
        handleBatch: async ({ tx, messages }) => {
          for (const { id, attempt } of messages) {
            await scene.write(tx, id)
            seen.add(id)
            if (attempt === 1 && failing.includes(id)) throw new Error('the first attempt fails')
          }
        },
      })
      await scene.publish(...failing.map((id) => ({ id, orderingKey: key ?? null })))
      await eventually('the failing ones are tried', () => seen.has('f1'))
      const fresh = Array.from({ length: 30 }, (_, n) => `good ${n}`)
      await scene.publish(...fresh.map((id) => ({ id, orderingKey: key ?? null })))
      const all = [...failing, ...fresh]
      await eventually(
        'all are applied',
        () => new Set(scene.reported('applied').map(({ id }) => id)).size === all.length,
      )
      await scene.settled()
      for (const id of all) expect(await scene.applied(id), id).toBe(1)
      expect(scene.reported('state').filter(({ state }) => state === 'paused')).toEqual([])
    } finally {
      await scene.close()
    }
  })

  test.each([
    ['in batches', true],
    ['one by one', false],
  ])('B47, I12: a message that the store rejects blocks no other message, %s', async (_name, batch) => {
    const scene = await openScene(harness)
    try {
      const store = wrapped(scene.inbox, {
        async openGuarded(runs, options) {
          if (runs.some(({ mark }) => mark.messageId === 'odd')) throw new TypeError('not this one')
          return await scene.inbox.openGuarded(runs, options)
        },
      })
      const good = ['a', 'b', 'c', 'd', 'e']
      await scene.consume(
        batch
          ? {
              batchMax: 10,
              handleBatch: async ({ tx, messages }) => {
                for (const { id } of messages) await scene.write(tx, id)
              },
            }
          : {},
        store,
      )
      await scene.publish({ id: 'odd' }, ...good.map((id) => ({ id })))
      await eventually('the others are applied', () => scene.reported('applied').length === good.length)
      await eventually('it is reported', () => scene.reported('error').length > 0)
      expect(scene.reported('error')[0]).toMatchObject({ id: 'odd', errorName: 'TypeError' })
      for (const id of good) expect(await scene.applied(id), id).toBe(1)
      await eventually('all but it are acknowledged', () => scene.queue.length === 1)
      expect(scene.reported('state').filter(({ state }) => state === 'paused')).toEqual([])
    } finally {
      await scene.close()
    }
  })

  test('B47, I12: a delivery that the store will not quarantine takes one slot at most', async () => {
    const scene = await openScene(harness)
    try {
      let calls = 0
      let answer = () => {}
      const answered = new Promise<void>((resolve) => {
        answer = resolve
      })
      const store = wrapped(scene.inbox, {
        async quarantine() {
          calls += 1
          await answered
          throw new TypeError('not this one')
        },
      })
      await scene.consume({ concurrency: 2 }, store)
      await scene.publish({ id: ' ' })
      await eventually('the store is asked', () => calls === 1)
      await scene.publish({ id: ' ' }, { id: 'good' })
      await eventually('the good message is applied', () => scene.reported('applied').length === 1)
      answer()
      await eventually('only the good message is acknowledged', () => calls > 1 && scene.queue.length === 2)
    } finally {
      await scene.close()
    }
  })
})
