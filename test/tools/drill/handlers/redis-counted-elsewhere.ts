/** The count reads the Redis at a fixed address, which the drill replaces for the handler. */
import { Redis } from 'ioredis'
import type { DrillFile } from '../../../../tools/drill/file/format.ts'

const file: DrillFile = {
  start() {
    const redis = new Redis(Number(process.env['FIXED_PORT']), '127.0.0.1')
    return () => redis.incr('booked')
  },
  async effects() {
    const redis = new Redis(Number(process.env['FIXED_PORT']), '127.0.0.1')
    return Number(await redis.get('booked').finally(() => redis.disconnect()))
  },
}

export default file
