/** The suite measures the built package. It throws if a subject loses or repeats an item. */
import { expect, test } from 'vitest'
import { compareSuite } from '../../bench/compare/suite.ts'
import { canStartRedis } from '../support/redis.ts'

test.skipIf(!canStartRedis)(
  'every queue and guard of the comparison does its work once, and gets a figure',
  async () => {
    const { results, durable } = await compareSuite({ say: () => {}, pairs: 1, messages: 100 })

    expect(durable).toBe(true)
    expect(results.map(({ name }) => name)).toEqual([
      'jobs-vs-pg-boss-transactional',
      'jobs-vs-pg-boss-transactional-50',
      'jobs-vs-graphile-keys',
      'job-batches-vs-graphile-keys',
      'job-batches-vs-pg-boss-transactional-50',
      'job-batches-vs-graphile-batching',
      'job-batches-bulk-vs-pg-boss-transactional-bulk',
      'mail-busy-vs-graphile-mail-busy',
      'mail-busy-vs-graphile-batching-mail-busy',
      'mail-busy-vs-pg-boss-mail-busy',
      'mail-busy-vs-dbos-mail-busy',
      'mail-usual-vs-graphile-mail-usual',
      'mail-usual-vs-dbos-mail-usual',
      'three-steps-busy-vs-dbos-three-steps-busy',
      'jobs-vs-graphile',
      'jobs-vs-graphile-batching',
      'jobs-vs-pg-boss',
      'listeners-vs-graphile',
      'listeners-vs-graphile-batching',
      'listeners-vs-pg-boss',
      'batches-vs-graphile-batching',
      'batches-vs-pg-boss-bulk',
      'route-vs-bare',
      'route-vs-table',
      'route-vs-redis',
      'readme-vs-table',
      'readme-job-vs-table-and-graphile',
    ])
    expect(results.filter(({ ratio, cpuRatio }) => !Number.isFinite(ratio) || !Number.isFinite(cpuRatio))).toEqual([])
  },
)
