/** Paid orders with random keys, as clients make them. */
import { randomUUID } from 'node:crypto'
import { identify } from '../../../src/domain/operation/identity.ts'
import type { FindQuery, LiveOnce } from '../../../src/index.ts'

/** Returns the id of the operation. */
export async function pay(
  once: LiveOnce<unknown>,
  reference: string,
  result: unknown,
  scope = 'acme',
  delivery: 'keyed' | 'at-least-once' = 'keyed',
): Promise<string> {
  const key = randomUUID()
  const facts = { amount: 1250, currency: 'EUR', reference, direction: 'in' } as const
  await once.run({ scope, key, payload: null }, async (op) => {
    await op.effect('charge', { request: null, delivery, facts, call: () => result })
  })
  return identify(scope, key).id
}

export async function idsOf({ admin }: LiveOnce<unknown>, query: FindQuery): Promise<string[]> {
  return (await admin.find(query)).hits.map(({ id }) => id)
}
