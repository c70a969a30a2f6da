/**
 * Customers who pay outside of the job, and the webhook that signals each payment. It refunds by the signal's answer alone, and the
 * handler by the value alone. So the books balance only if both learn the same winner.
 */
import { isOnceError } from '../../../src/index.ts'
import type { Order } from './order.ts'
import type { Applied } from './provider.ts'
import type { Shop } from './shop.ts'
import { LONG_MS, type World } from './world.ts'

const MOMENTS = ['round 0', 'call 1', 'round 1', 'round 2', 'round 2', 'round 3', 'round 4', 'round 4', 'never']
const STORED = ['delivered', 'early', 'repeated']
const TOO_LATE = ['timedOut', 'ended', 'other']

/** Pays if the order's moment has come. Then it signals all payments so far, as a provider that repeats itself under new ids. */
export async function transfer(world: World, shop: Shop, order: Order, moment: string): Promise<void> {
  for (const payment of order.has('paysTwice') ? ['first', 'second'] : ['first']) {
    if (!world.isCalm && order.pick(`${payment} transfer at`, MOMENTS) === moment) {
      world.provider.apply({ order, name: 'transfer', key: `${order.ref} ${payment}`, edition: 1, cents: 4_200 })
    }
  }
  for (const payment of world.provider.record.filter((call) => call.order === order && call.name === 'transfer')) {
    const isAnswered = order.saw(`stored ${payment.id}`, `returned ${payment.id}`)
    if (isAnswered && order.pick(`no repeat at ${moment}`, [true, true, true, false])) continue
    const answer = await signal(shop, payment)
    order.note(`signal ${answer}`, payment.id)
    if (STORED.includes(answer)) order.count(`stored ${payment.id}`)
    if (TOO_LATE.includes(answer) && order.count(`returned ${payment.id}`) === 1) {
      world.provider.apply({ order, name: 'return', key: `return ${payment.id}`, edition: 1, refunds: payment.id })
    }
    if (answer === 'notFound' || (answer === 'repeated' && !isAnswered)) order.faults.add(`a signal got ${answer}`)
  }
}

async function signal({ once, kinds }: Shop, { order, id }: Applied): Promise<string> {
  const number = order.count('signal')
  const send = () => kinds.checkout.signal({ scope: order.ref, key: order.ref }, 'paid', { id, card: order.card })
  const failure = number === 1 && order.has('senderFails') ? new Error('a bug in the webhook') : undefined
  let answer = ''
  const work = async () => {
    answer = await send()
    if (failure !== undefined) throw failure
  }
  try {
    if (failure === undefined && order.pick(`signal ${number} is unguarded`, [true, false])) return await send()
    await once.transaction({ scope: 'transfers', key: `${id}-${number}`, payload: null }, work, { timeoutMs: LONG_MS })
    return answer
  } catch (error) {
    if (error === failure) return 'rolled back'
    // A slow worker can hold the job for longer than a signal waits. The next visit sends it again.
    if (isOnceError(error, 'OPERATION_IN_PROGRESS')) return 'busy'
    throw error
  }
}
