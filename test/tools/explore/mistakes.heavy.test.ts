/** Planted mistakes, and the stories that `explore` tells of them. */
import { expect, test, vi } from 'vitest'
import { explore } from '../../../tools/explore/explore.ts'
import { booked, delivered, failureOf, faultsIn, openShop, waited } from './shop.ts'

// An exploration is many runs.
vi.setConfig({ testTimeout: 1_200_000 })

test('a payment that arrives while a cancel compensates is only listed with `signal`, and refunded with `deliver`', async () => {
  const only = '2 cancel, 5 early paid'
  const { problem, story } = await failureOf({ ...waited(), only })
  expect(story.join('\n')).toContain('! early paid: early\nwait: release; rejected')
  expect(problem).toMatch(/1 kept, seat none.*wait is unaccounted/s)
  expect(await explore({ ...delivered(), only })).toMatchObject({ schedules: 1 })
})

test('a refused refund passes only if it is listed for a person', async () => {
  const late = { possible: {}, faultsMax: 2 }
  const failure = await failureOf({ ...waited('a swallowed refusal of the refund'), ...late })
  expect(faultsIn(failure.story)).toBe('! paid is late\n! "refund" is refused with a 400')
  const { leftOut } = await explore({ ...waited(), possible: {}, only: failure.only })
  expect(leftOut).toContain('the books after the provider has refused "refund", which is listed for a person')
})

test('`decline` gives the response, so a decline inside a 200 shows a handler that ignores it', async () => {
  const failure = await failureOf({
    ...booked(),
    possible: {},
    faultsMax: 1,
    decline: { status: 200, body: { paid: false } },
  })
  expect([failure.problem, faultsIn(failure.story)]).toEqual([
    expect.stringContaining('0 kept, seat sold'),
    '! "charge" is declined with a 200',
  ])
})

test('a crash inside an outside event shows a webhook that notes its id in a transaction of its own', async () => {
  const options = waited()
  const failure = await failureOf({
    ...options,
    app: ({ pool, provider }: Parameters<typeof options.app>[0]) => {
      const shop = openShop(pool, provider.url)
      const onPaid = async () => {
        const { replayed } = await shop.once.transaction({ scope: 'events', key: 'event-7', payload: null }, () => null)
        return replayed || (await shop.onPaid())
      }
      return { ...shop, onPaid }
    },
    possible: {},
    faultsMax: 1,
  })
  expect(failure.problem).toContain('1 kept, seat none')
  expect(failure.story.join('\n')).toContain('paid\n! the process crashes')
})
