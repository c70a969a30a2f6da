/** A process dies where it hurts most. kill.heavy.test.ts takes every boundary, and kill-pairs.heavy.test.ts two of them. */
import { afterAll, beforeAll, expect, test } from 'vitest'
import { type JobSetup, openJobs } from '../../support/scenes/jobs.ts'
import { DELIVERIES } from './boundaries.ts'
import { diesAt, isReplacedAt } from './dying.ts'

const CALL = { step: 'http.post', nth: 1 }

let setup: JobSetup
beforeAll(async () => {
  setup = await openJobs()
})
afterAll(() => setup.close())

test.each(DELIVERIES)(
  'SC48, B84, I10, I11: %s: an owner that dies before the answer of its call is read keeps the promise',
  async (delivery) => {
    expect(await diesAt(setup, delivery, { ...CALL, after: true })).toBe(true)
  },
)

test('SC7, SC47, B21, T12, I5: an owner that is stopped beyond its lease before its call is replaced', async () => {
  expect(await isReplacedAt(setup, 'keyed', CALL)).toBe(true)
})
