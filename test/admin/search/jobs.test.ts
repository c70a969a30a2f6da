import { expect, test } from 'vitest'
import { createOnce, type JobsFilter } from '../../../src/index.ts'
import type { StoreHarness } from '../../../tools/conformance/store/harness.ts'
import { operatorConsole } from '../../../tools/console/index.ts'
import { memory } from '../../../tools/memory/store/index.ts'
import { memoryHarness } from '../../support/harnesses/memory.ts'
import { ask, listening } from '../../support/http/console.ts'
import { ANN } from '../orders.ts'
import { jobsCases } from './jobs.cases.ts'

const harness = memoryHarness as StoreHarness

jobsCases(harness)

test('a mistake in a filter is refused, and never widens it', async () => {
  const { admin } = createOnce({ store: memory() })
  for (const filter of [
    { state: 'done' },
    { kind: '' },
    { scope: '' },
    { scope: [] },
    { after: '7' },
    { limit: 0 },
    { kinds: [] },
  ])
    await expect(admin.jobs(filter as JobsFilter)).rejects.toThrow(TypeError)
  await expect(admin.bulk('cancel', { of: 'operations', scope: '' }, ANN)).rejects.toThrow('scope')
  await expect(admin.bulk('discard', { of: 'inbox', scope: 'acme' }, ANN)).rejects.toThrow('scope')
})

test('the console shows references only to operators', async () => {
  const once = createOnce({ store: memory(), quiet: true })
  const charge = { request: null, delivery: 'keyed', facts: { reference: 'order-7' }, call: () => 1 } as const
  const pay = once.define('pay', { handler: (op, _payload: null) => op.effect('charge', charge) })
  await pay.run({ scope: 'acme', key: 'k', payload: null })
  const url = await listening(
    operatorConsole(once, {
      authorize: ({ headers }) => ({ name: 'ann', role: headers.cookie ? 'operator' : 'viewer' }),
    }),
  )
  const filter = { state: 'succeeded' }
  expect(await ask(url, 'jobs', filter, { cookie: 'ann' })).toMatchObject({ jobs: [{ reference: 'order-7' }] })
  expect(await ask(url, 'jobs', filter)).toMatchObject({ jobs: [{ reference: null }] })
})
