/** Orders whose charge gets no answer, for the tests of acts. */
import { expect } from 'vitest'
import { identify } from '../../src/domain/operation/identity.ts'
import type { LiveOnce } from '../../src/index.ts'

export const ANN = { actor: 'ann', reason: 'ticket 4711' }

interface Order {
  readonly id: string
  readonly providerKey: string
  readonly retry: () => Promise<{ readonly value?: unknown }>
  readonly call: { readonly id: string; readonly effect: string }
  readonly whole: { readonly id: string; readonly wholeOperation: true }
}

export async function unknownOrder<Tx>(once: LiveOnce<Tx>, key = 'order-1'): Promise<Order> {
  const effect = 'charge'
  let providerKey = ''
  const retry = () =>
    once.run({ scope: 'orders', key, payload: null }, (op) =>
      op.effect(effect, {
        request: key,
        delivery: 'at-most-once',
        call: (_request, { idempotencyKey }): Promise<string> => {
          providerKey = idempotencyKey
          return Promise.reject(Object.assign(new Error('no answer'), { status: 500 }))
        },
      }),
    )
  await expect(retry()).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN' })
  const { id } = identify('orders', key)
  return { id, retry, providerKey, call: { id, effect }, whole: { id, wholeOperation: true } }
}
