/**
 * Waits: other jobs beside many that wait for a signal, and the way of a signal to its handler in another process.
 *
 * @module
 */

import type { ChildProcess } from 'node:child_process'
import { setTimeout as sleep } from 'node:timers/promises'
import { median } from '../paired.ts'
import { answerOf } from '../program.ts'
import { valueResult } from '../report.ts'
import { type Measure, newJob, type Shop, spreadOf } from './shop.ts'

const MAILS = 5_000

export const waiting: Measure = async (open, { say, pairs = 15, messages = 1_000_000 }, database) => {
  const [full, empty] = [await open(), await open()]
  const [beside, alone] = [await full.worker(), await empty.worker()]
  await full.kind('order').start(newJob())
  await untilWaiting(full)
  await multiply(full, messages)
  await database.settle()
  const count = Math.min(messages, MAILS)
  const ratios: number[] = []
  // The first pair warms both processes up.
  for (let pair = 0; pair <= pairs; pair++) {
    const before = pair % 2 === 0 ? await mailsMs(empty, alone, count) : undefined
    const besideMs = await mailsMs(full, beside, count)
    const aloneMs = before ?? (await mailsMs(empty, alone, count))
    if (pair > 0) ratios.push(aloneMs / besideMs)
  }
  beside.send('peak')
  const peak = await answerOf(beside)
  return [
    valueResult(
      {
        name: 'waiting-other-work',
        value: median(ratios),
        ...spreadOf(ratios),
        unit: 'of its rate',
        direction: 'higher',
        limit: 0.9,
      },
      say,
    ),
    valueResult(
      { name: 'waiting-rss', value: peak, ...spreadOf([peak]), unit: 'MiB', direction: 'lower', limit: 200 },
      say,
    ),
  ]
}

export const signal: Measure = async (open, { say, pairs = 20 }) => {
  const shop = await open()
  const [order, worker] = [shop.kind('order'), await shop.worker()]
  const jobs = Array.from({ length: pairs }, () => newJob())
  await order.startMany(jobs)
  await untilWaiting(shop)
  const delays: number[] = []
  for (const { scope, key } of jobs) {
    // The worker returns to its slowest polling, and the signals do not fall in step with it.
    await sleep(1_300 + Math.random() * 800)
    const sentAt = Date.now()
    const [ranAt] = await Promise.all([answerOf(worker), order.signal({ scope, key }, 'paid', true)])
    delays.push(ranAt - sentAt)
  }
  return [
    valueResult(
      { name: 'signal-p50', value: median(delays), ...spreadOf(delays), unit: 'ms', direction: 'lower', limit: 50 },
      say,
    ),
  ]
}

async function mailsMs(shop: Shop, worker: ChildProcess, count: number): Promise<number> {
  const mail = shop.kind('mail')
  const startedAt = Date.now()
  await mail.startMany(Array.from({ length: count }, () => newJob(false)))
  const [endedAt] = await Promise.all([answerOf(worker), mail.start(newJob(true))])
  return endedAt - startedAt
}

async function untilWaiting({ pool }: Shop): Promise<void> {
  for (let looks = 0; looks < 600; looks++) {
    if ((await pool.query('select from effectively_once.operation where waits_for is null')).rowCount === 0) return
    await sleep(100)
  }
  throw new Error('the orders did not begin to wait')
}

/** Copies the only job with its steps and history. Each copy has its own times, as in the indexes of a real shop. */
async function multiply({ pool }: Shop, count: number): Promise<void> {
  for (const table of ['operation', 'step', 'job_event']) {
    const { rows } = await pool.query(
      `select string_agg(quote_ident(attname), ', ') as names, string_agg(case
         when attname in ('id', 'operation_id') then 'md5(n::text)::uuid'
         when atttypid = 'timestamptz'::regtype then attname || ' - n * interval ''1 millisecond'''
         else quote_ident(attname) end, ', ') as copies
       from pg_attribute where attrelid = $1::regclass and attnum > 0 and not attisdropped and attidentity = '' and attgenerated = ''`,
      [`effectively_once.${table}`],
    )
    await pool.query(`insert into effectively_once.${table} (${rows[0].names})
      select ${rows[0].copies} from effectively_once.${table}, generate_series(2, ${count}) n`)
  }
  await pool.query('vacuum analyze')
}
