/** Correct code that the zoo's handlers with Redis share: a client and a lock. */
import { randomUUID } from 'node:crypto'
import { Redis } from 'ioredis'

const LOCK_MS = 1_000
/** The lock may have expired and belong to another worker by now. */
const RELEASE_OWN = `if redis.call('get', KEYS[1]) == ARGV[1] then redis.call('del', KEYS[1]) end`

export function redisOf(redisUrl: string): Redis {
  // The client reconnects by itself.
  return new Redis(redisUrl).on('error', () => {})
}

/** Runs `work` with a lock that expires after a second. Throws if the lock is taken, so that the job comes again. */
export async function withLock(redis: Redis, name: string, work: () => Promise<void>): Promise<void> {
  const token = randomUUID()
  if ((await redis.set(name, token, 'PX', LOCK_MS, 'NX')) === null) throw new Error(`${name} is locked`)
  try {
    await work()
  } finally {
    await redis.eval(RELEASE_OWN, 1, name, token)
  }
}
