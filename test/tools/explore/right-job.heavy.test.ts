/** A right job raises no false alarm: under single faults, and in the release run under pairs, each also with a deploy. */
import { expect, onTestFinished, test, vi } from 'vitest'
import { explore } from '../../../tools/explore/explore.ts'
import { sized } from '../../support/sized.ts'
import { booked, openShop, waited } from './shop.ts'

// An exploration is many runs.
vi.setConfig({ testTimeout: 1_200_000 })

test('a right job passes, and the result names what was left out', async () => {
  const options = booked()
  const { schedules, leftOut } = await explore({ ...options, next: options.app, faultsMax: sized(1, 1, 2) })
  expect(schedules).toBeGreaterThan(sized(25, 25, 200))
  expect(leftOut.join()).toMatch(sized(/pairs of faults, because/, /pairs of faults, because/, /has refused "refund"/))
})

test('outside of a test runner, and with `purge`, no background write adds a moment', async () => {
  const options = { ...waited(), possible: {}, expected: {}, provider: undefined, check() {}, faultsMax: 1 as const }
  const count = async (purge: boolean) =>
    (await explore({ ...options, app: ({ pool }) => openShop(pool, '', undefined, { purge }) })).schedules
  const usual = await count(false)
  vi.stubEnv('NODE_ENV', 'development')
  onTestFinished(() => void vi.unstubAllEnvs())
  expect(await count(true)).toBe(usual)
})
