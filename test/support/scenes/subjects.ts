/** One of each thing that an operator acts on, with names that no other has. */
import { expect, onTestFinished } from 'vitest'
import { webhook } from '../../../src/adapters/frameworks/fetch/index.ts'
import { stripe } from '../../../src/adapters/webhooks/index.ts'
import type { Store } from '../../../src/contracts/store/store.ts'
import { identify } from '../../../src/domain/operation/identity.ts'
import { createOnce, type LiveOnce, type LiveOp } from '../../../src/index.ts'
import { AFTER_LOST_COMMITS } from '../../../src/shared/final-step-reasons.ts'

export const ANN = { actor: 'ann', reason: 'ticket 7' }
const DAY_MS = 86_400_000

export const idOf = (key: string): string => identify('acme', key).id

interface Shop {
  readonly once: LiveOnce<unknown>
  readonly admin: LiveOnce<unknown>['admin']
  /** Of the job of a webhook's event whose three deliveries have failed. */
  readonly hookId: string
}

export async function troubledShop(store: Store<unknown>): Promise<Shop> {
  const once = createOnce({ store, quiet: true })
  onTestFinished(() => once.close())
  const charge = (op: LiveOp<unknown>, order: string, call: () => unknown = () => ({ id: `ch_${order}` })) => {
    const facts = { amount: 1250, currency: 'EUR', reference: `order-${order}`, direction: 'in' } as const
    return op.effect('charge', { request: null, delivery: 'at-most-once', facts, call })
  }
  const define = (name: string, handler: (op: LiveOp<unknown>, key: string) => Promise<unknown>) => {
    const kind = once.define(name, { failuresMax: 1, handler })
    return (key: string, delayMs = 0) => kind.start({ scope: 'acme', key, payload: key }, { delayMs })
  }
  const ship = define('ship', (op, key) => charge(op, key).then(() => Promise.reject(new RangeError('no label'))))
  for (const key of ['parked-1', 'parked-2', 'parked-3']) await ship(key)
  await define('pay', (op, key) => charge(op, key, () => Promise.reject(new Error('reset'))))('unknown-1')
  await define('approve', (op) => op.waitFor('approval', { timeoutMs: DAY_MS }))('waiting-1')
  const remind = define('remind', async () => {})
  for (const key of ['delayed-1', 'lost-1']) await remind(key, DAY_MS)
  const working = await once.work()
  await working.drain()
  await working.stop()
  await park(store, idOf('lost-1'), AFTER_LOST_COMMITS)

  const from = stripe({ secrets: 'whsec_test' })
  const route = webhook(once, { from, writes: 'none' }, () => Promise.reject(new RangeError('a bug')))
  for (let deliveries = 0; deliveries < 3; deliveries++) {
    const post = new Request('http://127.0.0.1/hook', from.sign({ id: 'evt_1', type: 'refund.failed' }))
    expect((await route(post)).status).toBe(500)
  }
  const [hook] = (await once.admin.jobs({ kind: 'webhook.stripe' })).jobs
  const halfDone = (op: LiveOp<unknown>) => charge(op, 'half-1').then(() => Promise.reject(new Error('down')))
  await expect(once.run({ scope: 'acme', key: 'half-1', payload: null }, halfDone)).rejects.toThrow()
  return { once, admin: once.admin, hookId: hook?.id ?? expect.unreachable() }
}

async function park({ jobs }: Store<unknown>, id: string, reason: string): Promise<void> {
  const [former, token] = [(await jobs.find(id))?.token ?? expect.unreachable(), crypto.randomUUID()]
  const taken = await jobs.takeOver({ id, former, token, leaseMs: DAY_MS, claimsMax: 10, onlyStores: true })
  const fence = taken.kind === 'claimed' ? taken.fence : expect.unreachable()
  await jobs.release({ id, token, fence }, { state: 'parked', dueInMs: null, failed: false, reason })
}
