/** A planted mistake, and the story that `explore` tells of it. ./mistakes.release.test.ts has more. */
import { expect, test, vi } from 'vitest'
import { explore } from '../../../tools/explore/explore.ts'
import { delivered, failureOf, waited } from './shop.ts'

// An exploration is many runs.
vi.setConfig({ testTimeout: 1_200_000 })

test('a payment that arrives while a cancel compensates is only listed with `signal`, and refunded with `deliver`', async () => {
  const { problem, story } = await failureOf({ ...waited(), only: '4 cancel, 7 early paid' })
  expect(story.join('\n')).toContain('! early paid: early\nwait: release; rejected')
  expect(problem).toMatch(/1 kept, seat none.*wait is unaccounted/s)
  // The same moments. A kind with `whenUnused` first stores a note, which is one more commit.
  expect(await explore({ ...delivered(), only: '5 cancel, 8 early paid' })).toMatchObject({ schedules: 1 })
})
