/** A job that books once under a lock of five minutes. It would book twice only if the lock expired while it works. */
import { Redis } from 'ioredis'
import type { DrillFile } from '../../../../tools/drill/file/format.ts'

async function using<T>(url: string, work: (redis: Redis) => Promise<T>): Promise<T> {
  const redis = new Redis(url)
  return work(redis).finally(() => redis.disconnect())
}

const file: DrillFile = {
  redis: true,
  setUp: ({ redisUrl }) => using(redisUrl, (redis) => redis.set('step', '1')),
  async start() {
    const redis = new Redis(process.env['REDIS_URL'] ?? 'redis://127.0.0.1:1')
    // Neither of these may keep a run from ending.
    await redis.duplicate().subscribe('news')
    void redis.duplicate().brpop('nothing', 0)
    return async () => {
      if ((await redis.set('lock', 'mine', 'EX', 300, 'NX')) === null) throw new Error('locked')
      const [done, step] = await Promise.all([redis.exists('done'), redis.get('step')])
      if (done === 0) await redis.multi().incrby('booked', Number(step)).set('done', '1', 'EX', 300).exec()
      await redis.pipeline().publish('news', 'booked').del('lock').exec()
    }
  },
  effects: ({ redisUrl }) => using(redisUrl, async (redis) => Number(await redis.get('booked'))),
  expire: ({ redisUrl }) => using(redisUrl, (redis) => redis.del('done')),
  leaseMs: 100,
  settleMs: 1_000,
}

export default file
