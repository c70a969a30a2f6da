/**
 * Pass time: lets the waits, sleeps and delays of jobs pass in a test.
 *
 * @module
 */

import type { JobPages } from '../../src/contracts/store/admin/job-pages.ts'
import { engineOf } from '../../src/domain/operation/engine.ts'
import { isUnderTest } from '../../src/domain/standstill/background-checks-allowed.ts'
import { integerOption } from '../../src/shared/options.ts'
import { idle, refuseUnlessForTests } from './reset.ts'

const TEN_YEARS_MS = 315_360_000_000
const FIRST_ID = '00000000-0000-0000-0000-000000000000'
const PAGE_ROWS = 1_000

/**
 * Makes all unfinished jobs `ms` older. Running workers of this `once` continue each job when it becomes due, so waits that follow
 * each other pass in one call. `Date.now()`, schedules, messages and retentions are not affected.
 *
 * @throws {TypeError} Outside a test or its database, as with `resetData`.
 * @throws {Error} Work was still running after ten seconds.
 * @example
 * await passTime(once, 3 * 86_400_000)
 */
export async function passTime(once: object, ms: number): Promise<void> {
  const engine = engineOf('passTime', once)
  let leftMs = integerOption('passTime ms', ms ?? Number.NaN, { min: 0, max: TEN_YEARS_MS, default: 0 })
  if (!isUnderTest() || process.env['NODE_ENV'] === 'production') {
    throw new TypeError('passTime lets the waits of all jobs time out, so it only runs in tests: set NODE_ENV=test')
  }
  const [wiper, pages] = [await engine.store.wiper?.(), await engine.store.jobPages?.()]
  if (wiper?.ageJobs === undefined || pages === undefined)
    throw new TypeError(`passTime does not support the store "${engine.store.name}"`)
  await refuseUnlessForTests('passTime', engine, await wiper.environment?.())
  await idle('passTime', engine)
  while (leftMs > 0) {
    const stepMs = Math.min(leftMs, await untilNextMs(pages))
    await wiper.ageJobs(stepMs)
    leftMs -= stepMs
    await idle('passTime', engine)
  }
}

/** A failing job does not count, because days of backoff are hundreds of attempts. */
async function untilNextMs(pages: JobPages): Promise<number> {
  const { queues, nowMs } = await pages.queues()
  let untilMs = Number.POSITIVE_INFINITY
  for (const queue of queues) {
    const later = await pages.page(queue, { atMicros: (nowMs + 1) * 1_000, id: FIRST_ID }, PAGE_ROWS)
    const next = later.find(({ state, failures, isHeld }) => state === 'processing' && failures === 0 && !isHeld)
    if (next !== undefined) untilMs = Math.min(untilMs, Math.max(1, Math.floor(next.atMicros / 1_000) - nowMs))
  }
  return untilMs
}
