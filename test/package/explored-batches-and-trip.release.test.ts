/** `explore` on the manual's blocks about batches, and children that move money. */
import { expect, test, vi } from 'vitest'
import { builtExplore } from '../support/built-explore.ts'
import type { Shop } from '../support/scenes/explored-checkout.ts'
import {
  block,
  type End,
  EXPLORED,
  type Given,
  kept,
  outcome,
  usual,
  withRefund,
} from '../support/scenes/manual-blocks.ts'

vi.setConfig({ testTimeout: 1_200_000 })

const { faultsMax } = EXPLORED
const DAY = 86_400_000

test('many-jobs.md: each click is stored once', async () => {
  const open = block('docs/jobs/many-jobs.md', 'click.store', 'click')
  await builtExplore({
    faultsMax,
    tables: 'create table clicks (page text)',
    app: (given: Given) => open(usual(given)),
    start: ({ click }: Shop) => click.startMany(['a', 'b', 'c'].map((page, id) => click.job({ id, page }))),
    possible: { cancel: ({ click }: Shop) => click.cancel(1) },
    async check({ app, query }: End) {
      const { state } = await outcome(app.click, { id: 1 })
      const pages = (await query('select page from clicks order by page')).map(({ page }) => page)
      expect(pages).toEqual(state === 'succeeded' ? ['a', 'b', 'c'] : ['a', 'c'])
    },
  })
})

test('many-jobs.md: all travellers pay for a trip, or none', async () => {
  const open = block('docs/jobs/many-jobs.md', 'trip.book', 'trip')
  await builtExplore({
    ...EXPLORED,
    async app(given: Given) {
      const shop = await withRefund(given)
      const charge = shop.once.define('charge', {
        handler(op: Shop, reference: string) {
          const request = { reference, amount: 4200 }
          const facts = { ...request, currency: 'EUR', direction: 'in' }
          return op.effect('charge', { request, facts, ...shop.viaProvider, undo: shop.refund })
        },
      })
      return await open({ ...shop, DAY, charge })
    },
    start: ({ trip }: Shop) => trip.add({ id: 'rome', shares: ['ann', 'bob'] }),
    possible: { cancel: ({ trip }: Shop) => trip.cancel('rome') },
    async check(end: End) {
      const { state } = await outcome(end.app.trip, { id: 'rome' })
      expect(kept(end)).toBe(state === 'succeeded' ? 2 : 0)
      if (!end.faults.includes('cancel') && !end.faults.includes('decline')) expect(state).toBe('succeeded')
    },
  })
})
