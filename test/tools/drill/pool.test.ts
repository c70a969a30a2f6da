import { setImmediate as nextTurn } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { inPool } from '../../../src/shared/in-pool.ts'
import { phasesOf } from '../../../tools/drill/run/campaign.ts'
import type { Fault } from '../../../tools/drill/run/window.ts'

test('pool: each worker has one item at a time, and the results keep the order of the items', async () => {
  const busy: number[] = []
  const seen = new Set<string>()
  const results = await inPool([5, 1, 2, 3], 2, async (turns, worker) => {
    busy.push(worker)
    seen.add(busy.toSorted((a, b) => a - b).join())
    for (let turn = 0; turn < turns; turn += 1) await nextTurn()
    busy.splice(busy.indexOf(worker), 1)
    return turns
  })
  expect(results).toEqual([5, 1, 2, 3])
  expect([...seen]).toEqual(['0', '0,1'])
})

test('pool: a failure starts no further item, and is thrown after the running items have ended', async () => {
  const ended: string[] = []
  const all = inPool(['slow', 'fails', 'later'], 2, async (item) => {
    if (item === 'fails') throw new Error('not removed')
    await nextTurn()
    ended.push(item)
  })
  await expect(all).rejects.toThrow('not removed')
  expect(ended).toEqual(['slow'])
})

test.each([
  [undefined, ['kill lost reset', 'restart', 'broker-restart']],
  ['lost', ['lost', 'kill reset', 'restart', 'broker-restart']],
  ['restart', ['restart', 'kill lost reset', 'broker-restart']],
])('campaign: with %s first, every window runs once and each restart runs alone', (first, expected) => {
  const faults: readonly Fault[] = ['kill', 'restart', 'lost', 'broker-restart', 'reset']
  const found = faults.map((fault) => ({ window: { fault }, name: fault }))
  expect(phasesOf(found, first).map((phase) => phase.map(({ name }) => name).join(' '))).toEqual(expected)
})
