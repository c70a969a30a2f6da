/** Finding an order by its reference and its charge id, on each store. */

import { describe, expect, onTestFinished, test } from 'vitest'
import { mongodb } from '../../../src/adapters/stores/mongodb/index.ts'
import type { Store } from '../../../src/contracts/store/store.ts'
import { hashOf } from '../../../src/domain/stored/call-hashes.ts'
import { createOnce, type EncryptionKeys, found } from '../../../src/index.ts'
import type { StoreHarness } from '../../../tools/conformance/store/harness.ts'
import { memoryHarness } from '../../support/harnesses/memory.ts'
import { freshDatabase, sharedMongo } from '../../support/mongodb.ts'
import { keyOf } from '../../support/scenes/card.ts'
import { ANN, unknownOrder } from '../orders.ts'
import { idsOf, pay } from './orders.ts'
import { onceOn, searchedStores } from './stores.ts'

const FIRST = { current: 'a', keys: { a: keyOf(1) } }
const ROTATED = { current: 'b', keys: { a: keyOf(1), b: keyOf(2) } }
const MODES = [
  ['plain', undefined],
  ['encrypted', FIRST],
] as const

describe.each([...searchedStores(sharedMongo), ['memory', memoryHarness] as [string, StoreHarness]])(
  'on %s',
  (_, harness) => {
    async function open(keys?: EncryptionKeys) {
      const opened = await harness.open()
      onTestFinished(() => opened.close())
      const store: Store<unknown> = opened.store
      const withKeys = (encryption?: EncryptionKeys) => createOnce({ store, quiet: true, purge: false, encryption })
      return { opened, store, withKeys, once: withKeys(keys) }
    }

    test.for(MODES)('reference and charge id find an order until it is erased or expires: %s', async ([, keys]) => {
      const { once, opened } = await open(keys)
      const [ann, bob] = await Promise.all([
        pay(once, 'order-1', { id: 'ch_1' }, 'ann'),
        pay(once, 'order-2', { id: 'ch_2' }, 'bob'),
      ])
      const eve = await pay(once, 'order-3', { id: 'ch_3' }, 'eve', 'at-least-once')
      const all = () =>
        Promise.all(['order-1', 'ch_1', 'order-2', 'ch_2', 'order-3', 'ch_3'].map((text) => idsOf(once, text)))
      expect(await all()).toEqual([[ann], [ann], [bob], [bob], [eve], [eve]])
      expect((await once.admin.find('order')).unsearched.join()).not.toMatch(/earlier release|encrypted/)
      await once.admin.erase({ scope: 'ann' }, ANN)
      expect(await all()).toEqual([[], [], [bob], [bob], [eve], [eve]])
      await opened.advance(400 * 86_400_000)
      expect((await all()).flat()).toEqual([])
    })

    test.for(MODES)("the id of a proof finds its order, and an undo brings the webhook's id: %s", async ([, keys]) => {
      const { once } = await open(keys)
      const { id, call, providerKey } = await unknownOrder(once)
      await once.admin.resolve(call, found({ id: 'ch_wrong' }), ANN)
      expect(await idsOf(once, 'ch_wrong')).toEqual([id])
      await once.admin.resolve({ providerKey }, found({ id: 'ch_right' }), { actor: 'webhook', reason: 'event' })
      expect(await once.admin.undo({ resolve: call }, ANN)).toBe('undone')
      expect([await idsOf(once, 'ch_wrong'), await idsOf(once, 'ch_right')]).toEqual([[], [id]])
    })

    test('orders are found across a rotation, no hash can be guessed, and a missing key is named', async () => {
      const { once, withKeys, store } = await open(ROTATED)
      const ids: string[] = []
      for (const keys of [undefined, FIRST, ROTATED]) ids.push(await pay(withKeys(keys), 'order-1', 'ch_1'))
      for (const [part, text] of [
        ['facts', 'order-1'],
        ['result', 'ch_1'],
      ] as const) {
        expect((await idsOf(once, text)).sort()).toEqual(ids.toSorted())
        const guessed = await (await store.callFinder?.())?.withHashes(part, [hashOf(text, undefined)], 9)
        expect(guessed).toMatchObject([{ operation: ids[0] }])
      }
      for (const keys of [undefined, FIRST, { current: 'b', keys: { b: keyOf(2) } }]) {
        expect((await withKeys(keys).admin.find('order-1')).unsearched.join()).toContain(
          'a key that this process lacks',
        )
      }
    })

    test("without the index, a customer's pages name reference and amount, and mark a second charge", async () => {
      const { once } = await open(FIRST)
      for (const reference of ['order-1', 'order-2', 'order-1']) await pay(once, reference, null)
      await pay(once, 'order-2', null, 'acme-2')
      const lines: string[] = []
      let after: string | undefined
      do {
        const page = await once.admin.find({ scope: 'acme', limit: 1, after })
        for (const call of page.hits[0]?.calls ?? [])
          lines.push(`${call.reference} ${call.amount} ${call.currency} ${call.isRepeated}`)
        after = page.after
      } while (after !== undefined)
      expect(lines.sort()).toEqual(['order-1 12.50 EUR true', 'order-1 12.50 EUR true', 'order-2 12.50 EUR false'])
      expect(await idsOf(once, { scope: 'acme', toMs: 1_000 })).toEqual([])
    })
  },
)

test('MongoDB reads a few steps for a search, however many have hashes or lack them', async () => {
  const { db } = await freshDatabase(sharedMongo)
  const once = onceOn(mongodb(db, { answerTimeoutMs: 60_000 }) as unknown as Store<unknown>)
  const id = await pay(once, 'order-1', { id: 'ch_1' })
  const steps = db.collection('effectively_once.step')
  const others = Array.from({ length: 600 }, (_, index) => {
    const hash = index % 2 === 0 ? hashOf(`other-${index}`, undefined) : undefined
    const effect = { facts: '{}', referenceHash: hash, firstAttemptAt: new Date(index) }
    return { operation: `other-${index}`, type: 'effect', result: '1', idHash: hash, effect }
  })
  await steps.insertMany(others, { ignoreUndefined: true })
  await db.command({ profile: 2 })
  expect([await idsOf(once, 'order-1'), await idsOf(once, 'ch_1')]).toEqual([[id], [id]])
  await db.command({ profile: 0 })
  const profile = db.collection('system.profile')
  const reads = await profile.find({ ns: steps.namespace }).toArray()
  await profile.drop()
  expect(reads).not.toEqual([])
  expect(reads.filter(({ keysExamined, docsExamined }) => keysExamined + docsExamined > 20)).toEqual([])
})
