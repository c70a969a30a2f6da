import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { test } from 'node:test'
import { createOnce } from 'effectively-once'
import { operationCases, partialHarness } from 'effectively-once/testing'
import { type Batch, batchStore } from './store.ts'

// #region suite
const harness = partialHarness<Batch>({
  sample: batchStore(),
  async open() {
    const data = new Map<string, unknown>()
    let aheadMs = 0
    return {
      store: batchStore(data, () => Date.now() + aheadMs),
      write: async (tx, name) => tx.put(randomUUID(), name),
      count: async (name) => [...data.values()].filter((value) => value === name).length,
      advance: async (ms) => {
        aheadMs += ms
      },
      close: async () => {},
    }
  },
})

for (const each of operationCases) {
  void test(each.name, (t) => each.run(harness, (reason) => t.skip(reason)))
}
// #endregion

void test('of concurrent duplicates one commits, and all get its result', async () => {
  const data = new Map<string, unknown>()
  const once = createOnce({ store: batchStore(data) })
  const order = () =>
    once.transaction({ scope: 'orders', key: 'order-8812', payload: null }, ({ tx }) => {
      const id = randomUUID()
      tx.put(id, 'order')
      return id
    })
  const outcomes = await Promise.all([order(), order(), order()])
  assert.deepEqual([...new Set(outcomes.map(({ value }) => value))], [...data.keys()])
  assert.equal(data.size, 1)
})
