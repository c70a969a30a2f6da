/**
 * Limit: three processes send invoices to a provider that allows 25 in any second, while checkouts arrive.
 *
 * @module
 */

import { once as event } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { valueResult } from '../report.ts'
import { type Measure, newJob, spreadOf } from './shop.ts'

const PER_SECOND = 25
const INVOICES = 5_000
const ANSWER_MS = 100

export const limit: Measure = async (open, { say, messages = INVOICES }) => {
  const count = Math.min(messages, INVOICES)
  const accepted: number[] = []
  const throttled = new Set<string>()
  const checkouts = new Map<string, number>()
  const delays: number[] = []
  const provider = createServer((request, response) => {
    const [, kind, key = ''] = String(request.url).split('/')
    const nowMs = performance.now()
    if (kind === 'checkout') delays.push(nowMs - Number(checkouts.get(key)))
    else if (nowMs - Number(accepted.at(-PER_SECOND)) < 1_000) {
      throttled.add(key)
      response.writeHead(429, { 'retry-after': '1' }).end()
      return
    } else accepted.push(nowMs)
    setTimeout(() => response.writeHead(204).end(), ANSWER_MS)
  })
  await event(provider.listen(0, '127.0.0.1').unref(), 'listening')
  const env = {
    PROVIDER_URL: `http://127.0.0.1:${(provider.address() as AddressInfo).port}`,
    PER_SECOND: `${PER_SECOND}`,
  }
  const shop = await open()
  for (let n = 0; n < 3; n++) await shop.worker(env)
  await shop.kind('invoice').startMany(Array.from({ length: count }, () => newJob()))
  const checkout = shop.kind('checkout')
  for (let seconds = 0; accepted.length < count || delays.length < checkouts.size; seconds++) {
    if (seconds > (5 * count) / PER_SECOND) throw new Error(`only ${accepted.length} invoices were sent`)
    const job = newJob()
    checkouts.set(job.key, performance.now())
    await checkout.start(job)
    await sleep(1_000)
  }
  provider.close()
  const rate = (1_000 * (count - 1)) / (Number(accepted.at(-1)) - Number(accepted[0]))
  const single = (value: number) => ({ value, ...spreadOf([value]) })
  return [
    valueResult(
      { name: 'limit-rate', ...single(rate), unit: 'jobs/s', direction: 'higher', limit: 0.9 * PER_SECOND },
      say,
    ),
    valueResult(
      { name: 'limit-throttled', ...single((100 * throttled.size) / count), unit: '%', direction: 'lower', limit: 1 },
      say,
    ),
    valueResult(
      {
        name: 'limit-checkout-max',
        value: Math.max(...delays),
        ...spreadOf(delays),
        unit: 'ms',
        direction: 'lower',
        limit: 1_000,
      },
      say,
    ),
  ]
}
