/**
 * Redis locks: finds the locks of a run and lets them expire, so that a drill need not wait minutes for `EX 300`.
 *
 * A key that marks finished work has an expiry too, and removing it would cause a duplicate that the handler does not
 * have. So a lock is only a key that the run without faults has deleted, or has given a longer life.
 *
 * @module
 */

import type { Address } from '../process/gateway.ts'
import { askRedis } from './redis-client.ts'

/** The milliseconds that each string key has left, by `DATABASE KEY`. Infinity for a key without expiry. */
export type Lifetimes = ReadonlyMap<string, number>

/** The end of the run without faults. */
export interface Finished {
  readonly lifetimes: Lifetimes
  /** The words of its commands. A key with a random name is not among them, and is missing at the end without being a lock. */
  readonly words: ReadonlySet<string>
}

/** No sender retries for longer than this, so a longer lock leaves the delivery stuck. */
const LOCK_MS_MAX = 600_000

const LIFETIMES = `
local found = {}
for database = 0, 15 do
  redis.call('select', database)
  for _, key in ipairs(redis.call('keys', '*')) do
    if redis.call('type', key).ok == 'string' then
      found[#found + 1] = { database .. ' ' .. key, redis.call('pttl', key) }
    end
  end
end
return found`

export async function lifetimesIn(redis: Address): Promise<Lifetimes> {
  const { items } = await askRedis(redis, [['EVAL', LIFETIMES, '0']])
  return new Map(
    items.map(({ items: [key, left] }) => [key?.text ?? '', left?.text === '-1' ? Infinity : Number(left?.text)]),
  )
}

/** @param ageMs - The age of this run. An unchanged key has lost at most so much of its life. */
export function locksAmong(now: Lifetimes, { lifetimes, words }: Finished, ageMs: number): readonly string[] {
  const isLock = ([key, leftMs]: readonly [string, number]): boolean =>
    leftMs <= LOCK_MS_MAX && words.has(nameOf(key)) && (lifetimes.get(key) ?? Infinity) > leftMs + ageMs
  return [...now].filter(isLock).map(([key]) => key)
}

const nameOf = (key: string): string => key.slice(key.indexOf(' ') + 1)

/** Removes the locks. Returns the longest time that one of them had left, in milliseconds; undefined without locks. */
export async function expireLocks(redis: Address, finished: Finished, beganAt: number): Promise<number | undefined> {
  const now = await lifetimesIn(redis)
  const locks = locksAmong(now, finished, performance.now() - beganAt)
  if (locks.length === 0) return undefined
  await askRedis(
    redis,
    locks.flatMap((lock) => [
      ['SELECT', lock.slice(0, lock.indexOf(' '))],
      ['DEL', nameOf(lock)],
    ]),
  )
  return Math.max(...locks.map((lock) => now.get(lock) ?? 0))
}
