import { describe, expect, test } from 'vitest'
import { createOnce, found, notApplied, stillUnknown } from '../../../src/index.ts'
import { withOverrides } from '../../../src/shared/with-overrides.ts'
import { memory } from '../../../tools/memory/store/index.ts'
import { keyOf } from '../../support/scenes/card.ts'
import { actCases } from './acts.cases.ts'
import { ACT, evidenceCases, type Place, unknownOrder } from './evidence.cases.ts'
import { resolveAllCases } from './resolve-all.cases.ts'

function inMemory(): Place {
  const store = memory()
  return { store, advance: (ms) => store.database.advance(ms) }
}

describe('memory', () => evidenceCases(inMemory))
describe('acts in memory', () => actCases(inMemory))
describe('many calls in memory', () => resolveAllCases(inMemory))

test('a store without evidence still refuses a hasty proof, names what it cannot compare, and takes no version', async () => {
  const place = inMemory()
  const order = await unknownOrder(
    { ...place, store: withOverrides(place.store, { evidence: undefined as never }) },
    stillUnknown,
  )
  expect(await order.resolve(notApplied())).toBe('againstEvidence')
  await expect(order.resolve(found(1), { ifVersion: '0'.repeat(12) })).rejects.toThrow('needs a store with versions')
  expect(await order.resolve(found({ id: 'ch_1' }))).toBe('resolved')
  expect(order.notice).toMatch(/cannot search results.*No worker will check/s)
})

test('results that this process cannot decrypt are counted as not compared', async () => {
  const place = inMemory()
  const encryption = { current: 'a', keys: { a: keyOf(1) } }
  const [other, order] = [await unknownOrder({ ...place, options: { encryption } }), await unknownOrder(place)]
  await other.resolve(found({ id: other.chargeId }))
  expect(await order.once.admin.evidence(order.charge, found({ id: other.chargeId }))).toMatchObject({
    objections: [],
    notCompared: [expect.stringMatching(/1 that are .* encrypted/), expect.any(String)],
  })
})

test('a malformed version or flag is a TypeError, and an unknown operation has no evidence', async () => {
  const order = await unknownOrder(inMemory())
  await expect(order.once.admin.cancel(order.name, { ...ACT, ifVersion: '' })).rejects.toThrow('ifVersion takes')
  await expect(order.resolve(notApplied(), { againstEvidence: 'no' as never })).rejects.toThrow('true or false')
  expect(await order.once.admin.evidence({ ...order.charge, effect: 'refund' })).toBeUndefined()
  expect(await createOnce({ store: memory() }).admin.evidence(order.name)).toBeUndefined()
})
