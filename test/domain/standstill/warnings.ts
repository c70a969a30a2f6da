/** Three problems that healthy rows must not hide. */
import { randomUUID } from 'node:crypto'
import { expect } from 'vitest'
import type { LiveOnce } from '../../../src/index.ts'

const DAY_MS = 86_400_000
const fail = () => Promise.reject(new RangeError('private'))

/** State and kind, sorted. */
export const PROBLEMS: readonly string[] = ['job-fails pay', 'needs-caller -', 'no-worker label']

export const job = (): { scope: string; key: string; payload: null } => ({
  scope: 'shop',
  key: randomUUID(),
  payload: null,
})

export async function causeProblems(once: LiveOnce<unknown>): Promise<void> {
  await once.define('label', { handler() {} }).start(job())
  const pay = once.define('pay', { handler: fail, backoff: { minMs: DAY_MS, maxMs: DAY_MS } })
  await expect(pay.run(job())).rejects.toThrow()
  const charge = { request: 1, delivery: 'at-most-once', call: async () => 'ch_1' } as const
  await expect(once.run(job(), (op) => op.effect('charge', charge).then(fail))).rejects.toThrow()
}
