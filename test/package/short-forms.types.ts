/** The types of `key`, `whenUnused` and `undo`. Compiled by `npm run check -- types`, never run. */

import { z } from 'zod'
import type { LiveOnce, LiveOp } from '../../src/index.ts'

declare const once: LiveOnce<unknown>
declare const op: LiveOp<unknown>

const handler = () => {}
const refund = once.defineRefund('refund', { handler: (_op, { id }) => id.length })
const ofTenants = once.defineRefund('refund', { perTenant: true, handler: (_op, { tenant }) => tenant.length })
const partial = once.define('partial', { key: ({ id }: { id: string; cents: number }) => id, handler })
const keyed = { request: 1, delivery: 'keyed', undo: refund } as const

export const undoDemandsAnId: unknown = [
  op.effect('a', { ...keyed, call: async () => ({ id: 'A', fee: 1 }) }).then(({ fee }) => fee),
  op.effect('a', { ...keyed, call: () => ({ psp: 'A' }), keep: ({ psp }) => ({ id: psp }) }),
  // @ts-expect-error The result has no id.
  op.effect('a', { ...keyed, call: () => ({ psp: 'A' }) }),
  // @ts-expect-error `keep` drops the id.
  op.effect('a', { ...keyed, call: () => ({ id: 'A', fee: 1 }), keep: ({ fee }) => ({ fee }) }),
  // @ts-expect-error It is no refund kind.
  once.define('a', { handler, whenUnused: { paid: partial } }),
  op.transaction('a', async () => 1, { undo: (_context, count) => count satisfies number }),
]

export const aRefundTakesOnlyItsPayment: unknown = [
  refund.add({ id: 'A' }),
  ofTenants.add({ id: 'A', tenant: 'acme' }),
  // @ts-expect-error The tenant is missing.
  ofTenants.add({ id: 'A' }),
  // @ts-expect-error A partial refund needs a kind of its own.
  refund.add({ id: 'A', cents: 1 }),
  // @ts-expect-error The id is the key.
  once.defineRefund('a', { key: () => 1, handler }),
]

export const keyGetsTheInput: unknown = once
  .define('a', {
    schema: z.object({ at: z.string().transform((text) => new Date(text)) }),
    key: ({ at }) => at satisfies string,
    handler: (_op, { at }) => at.getTime(),
  })
  .cancel('2027-01-01')
