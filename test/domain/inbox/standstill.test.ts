/** Situations that could stall a consumer or delay a message. */
import { randomBytes, randomUUID } from 'node:crypto'
import { setImmediate } from 'node:timers/promises'
import { describe, expect, test } from 'vitest'
import { markId } from '../../../src/domain/inbox/message/identity.ts'
import { deliveryOf, markOf, OPTIONS, waitingOf } from '../../../tools/conformance/store/inbox-setup.ts'
import { eventually } from '../../support/eventually.ts'
import { openScene, type Scene, STORES, wrapped } from '../../support/scenes/inbox.ts'

/** Polls are so rare that a message which runs sooner proves a wake-up. */
const NEVER_MS = 60_000

const appliedIds = (scene: Scene) => scene.reported('applied').map(({ id }) => id)

describe.each(Object.entries(STORES))('on %s', (_store, harness) => {
  test('B79, R34: messages that a frozen consumer works on do not take the place of others', async () => {
    const scene = await openScene(harness)
    const frozen = []
    try {
      for (const messageId of ['held 1', 'held 2']) {
        const mark = markOf('other', { id: markId('billing', '', messageId), consumer: 'billing', messageId })
        const open = await scene.inbox.openGuarded([{ mark }], OPTIONS)
        expect(await open.ask()).toEqual(['new'])
        frozen.push(open)
      }
      await scene.publish({ id: 'held 1' }, { id: 'held 2' }, { id: 'good 1' }, { id: 'good 2' })
      await scene.consume({ prefetch: 2, concurrency: 2 })
      await eventually('the others are applied', () => appliedIds(scene).length === 2)
      expect(appliedIds(scene).sort()).toEqual(['good 1', 'good 2'])
      await scene.settled()
      // Reported again each time that they are due and still worked on.
      const waiting = scene.reported('waiting').map(({ id, reason }) => `${id}, ${reason}`)
      expect([...new Set(waiting)].sort()).toEqual(['held 1, behind', 'held 2, behind'])
      for (const open of frozen.splice(0)) await open.rollback()
      await eventually('they are applied after the other owner is gone', () => appliedIds(scene).length === 4)
      for (const id of appliedIds(scene)) expect(await scene.applied(id), id).toBe(1)
    } finally {
      for (const open of frozen) await open.rollback()
      await scene.close()
    }
  })

  test('I8: the next message of a key starts after the previous one, even if that commits during a poll', async () => {
    const scene = await openScene(harness)
    try {
      const keyed = { delivery: deliveryOf({ orderingKey: 'k' }) }
      const marks = ['a', 'b', 'c'].map((messageId) => markOf('x', { consumer: 'billing', messageId }))
      for (const mark of marks) await scene.inbox.wait([waitingOf(mark, keyed)])
      let claimed = 0
      const store = wrapped(scene.inbox, {
        async claimDue(options) {
          const due = await scene.inbox.claimDue(options)
          claimed += due.claimed.length
          // The answer is on its way while the message that was claimed before is settled.
          if (due.claimed.length === 0) {
            await eventually('the head is applied', () => appliedIds(scene).length === claimed)
            await setImmediate()
          }
          return due
        },
      })
      await scene.consume({ orderBy: true, pollMs: NEVER_MS }, store)
      await eventually('all are applied', () => appliedIds(scene).length === 3)
      expect(appliedIds(scene)).toEqual(['a', 'b', 'c'])
    } finally {
      await scene.close()
    }
  })

  test('I8, I15: the next message of a key starts after the one that a dead consumer had claimed', async () => {
    const scene = await openScene(harness)
    try {
      const keyed = { delivery: deliveryOf({ orderingKey: 'k' }) }
      const marks = ['a', 'b'].map((messageId) => markOf('x', { consumer: 'billing', messageId }))
      for (const mark of marks) await scene.inbox.wait([waitingOf(mark, keyed)])
      const look = { consumer: 'billing', types: undefined, headsOnly: true, except: [], limit: 1, leaseMs: 1_000 }
      expect((await scene.inbox.claimDue({ ...look, owner: randomUUID() })).claimed).toHaveLength(1)
      await scene.opened.advance(2_000)
      await scene.consume({ orderBy: true, pollMs: NEVER_MS })
      await eventually('both are applied', () => appliedIds(scene).length === 2)
      expect(appliedIds(scene)).toEqual(['a', 'b'])
    } finally {
      await scene.close()
    }
  })

  test('B18, R34: a message with an ordering key of any length waits, is claimed and is applied', async () => {
    const scene = await openScene(harness)
    try {
      const orderingKey = randomBytes(20_000).toString('base64')
      const failed = new Set<string>()
      await scene.publish({ id: 'a', orderingKey }, { id: 'b', orderingKey }, { id: 'c', orderingKey: 'short' })
      await scene.consume({
        orderBy: true,
        handle: async ({ tx, message }) => {
          await scene.write(tx, message.id)
          if (message.id !== 'a' || failed.has(message.id)) return
          failed.add(message.id)
          throw new Error('the first attempt fails')
        },
      })
      await eventually('all are applied', () => appliedIds(scene).length === 3)
      expect(appliedIds(scene).filter((id) => id !== 'c')).toEqual(['a', 'b'])
      expect(scene.reported('error')).toEqual([])
    } finally {
      await scene.close()
    }
  })
})
