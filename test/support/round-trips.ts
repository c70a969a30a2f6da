/** Counts the round trips of a test. */
import { onTestFinished } from 'vitest'
import { type CountingProxy, roundTripProxy } from './round-trip-proxy.ts'

/** It closes with the test. */
export async function countingProxy(target: string): Promise<CountingProxy> {
  const proxy = await roundTripProxy(target)
  onTestFinished(() => proxy.close())
  return proxy
}
