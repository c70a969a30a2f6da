import { describe, expect, expectTypeOf, test } from 'vitest'
import { createOnce, rejected } from '../../../../src/index.ts'
import { memory } from '../../../../tools/memory/store/index.ts'
import { Shop } from '../cancel/cancel.cases.ts'
import { batchCases } from './batch.cases.ts'

const once = createOnce({ store: memory(), quiet: true })
const work = () => {}

describe('memory', () => batchCases(() => new Shop(memory()), false))

test.for<[string, object]>([
  ['takes handler only without handleBatch', { handler: work, handleBatch: work }],
  ['takes batchMax only with handleBatch', { handler: work, batchMax: 10 }],
  ['takes whenUnused only without handleBatch', { handleBatch: work, whenUnused: {} }],
  ['batchMax', { handleBatch: work, batchMax: 1_001 }],
  ['handleBatch', { handleBatch: 'insert' }],
])('once.define refuses wrong options with "%s"', ([message, options]) => {
  expect(() => once.define('wrong', options as never)).toThrow(message)
})

test('a refund kind takes no handleBatch', () => {
  expect(() => once.defineRefund('refund', { handleBatch: work } as never)).toThrow('takes no handleBatch')
})

test('a list of another length fails the job with the cure', async () => {
  const kind = once.define('short', { key: (n: number) => n, handleBatch: () => [] })
  await expect(kind.run(kind.job(1))).rejects.toThrow('one result for each job')
})

test('downstreamKey is that of the job, as in a handler', async () => {
  const [batched, plain] = [createOnce({ store: memory() }), createOnce({ store: memory() })]
  const job = { scope: 'shop', key: 'order-7', payload: null }
  const ofBatch = batched.define('k', {
    handleBatch: ({ jobs, downstreamKey }) => jobs.map((one) => downstreamKey('mail', one)),
  })
  expect(await ofBatch.run(job)).toEqual(
    await plain.define('k', { handler: (op) => op.downstreamKey('mail') }).run(job),
  )
})

test('the types of payload and result follow from key and handleBatch', async () => {
  const kind = once.define('typed', {
    key: ({ id }: { id: number }) => id,
    handleBatch: async ({ jobs }) => jobs.map(({ payload }) => String(payload.id)),
  })
  const { value } = await kind.run(kind.job({ id: 1 }))
  expectTypeOf(value).toEqualTypeOf<string | undefined>()
  expect(value).toBe('1')
  // @ts-expect-error The jobs share a transaction, so none can be rejected.
  once.define('rejects', { handleBatch: () => [rejected('NO')] })
  // @ts-expect-error It has to be a list.
  once.define('counts', { handleBatch: () => 1 })
})
