/** More planted mistakes than ./mistakes.heavy.test.ts has, also in deploys. */
import { randomUUID } from 'node:crypto'
import { expect, test, vi } from 'vitest'
import { explore } from '../../../tools/explore/explore.ts'
import {
  booked,
  failureOf,
  faultsIn,
  type Mistake,
  money,
  type Options,
  ofHandler,
  openShop,
  post,
  waited,
  write,
} from './shop.ts'

// An exploration is many runs.
vi.setConfig({ testTimeout: 1_200_000 })

test.for<[Mistake, (mistake: Mistake) => object, string, RegExp]>([
  [
    'a charge outside of op.effect',
    (mistake) => ({ ...booked(mistake), strict: false }),
    '2 kept',
    /crashes|response is lost/,
  ],
  ['a step name from the clock', booked, 'parked (STEP_CHANGED)', /crashes|throttled/],
  ['a decision by a read outside a step', booked, 'reads outside a step', /crashes/],
  ['a write outside a step', booked, '2 tickets', /crashes/],
  ['no refund', booked, '1 kept, seat none', /cancel/],
  ['a last step that is not undone', booked, '0 kept, seat none, 1 tickets', /cancel/],
  ['a late signal that is ignored', waited, '1 kept, seat none', /cancel|late/],
  ['the id of the event in the signal', waited, '0 kept, seat sold', /twice paid/],
  ['no refund after the wait', waited, '1 kept, seat none', /cancel/],
])('one fault shows %s', async ([mistake, optionsOf, problem, fault]) => {
  const failure = await failureOf({ ...optionsOf(mistake), faultsMax: 1 })
  expect(failure.problem).toContain(problem)
  expect(faultsIn(failure.story)).toMatch(fault)
  expect(failure.story.length).toBeLessThanOrEqual(10)
})

test('a story shows a write outside a step, and a key that changes', async () => {
  const careless = ofHandler(async (op, url, pool) => {
    await pool.query('insert into tickets default values')
    await op.effect('charge', {
      request: null,
      delivery: 'keyed',
      provider: 'stripeV1',
      call: (_request, { idempotencyKey }) => post(url, idempotencyKey + randomUUID()),
    })
  })
  const check: Options['check'] = ({ provider }) => provider.count() < 2
  const { story } = await failureOf({ ...careless, check, strict: false })
  expect(story.join('\n')).toMatch(/job: a write outside of a step.*"charge" is sent again, with another key/s)
})

test('a second fault after a cancel shows a refund without its key, and `only` runs that schedule again', async () => {
  const failure = await failureOf(booked('a refund without its key'))
  expect(failure.problem.split('\n')).toEqual([
    expect.stringContaining('The provider has carried out "refund" twice'),
    'The check fails: -1 kept, seat none, 0 tickets',
    'Nothing is listed for a person.',
  ])
  expect(failure.story).toEqual([
    'start: started',
    'book: hold',
    '! cancel: cancelling',
    'book: charge; stopped',
    '! the process crashes, before the result of "refund" is stored',
    '30 s later, "refund" is sent again, without a key',
    'book: refund, release; rejected',
  ])
  expect(failure.message).toContain(`add the option only: '${failure.only}'`)

  const again = await failureOf({ ...booked('a refund without its key'), only: failure.only })
  expect(again).toMatchObject({
    schedules: 1,
    story: failure.story,
    leftOut: ['all other schedules, because of `only`'],
  })
  expect(await explore({ ...booked(), only: failure.only })).toMatchObject({ schedules: 1 })
})

const ORDERED = ofHandler(async (op, url) => {
  await money(op, 'charge', `${url}/charges`)
  await write(op, 'sell', `insert into seats values ('sold')`)
})

test('a deploy shows a next release that renames a step without a new version', async () => {
  const renamed = ofHandler((op, url) => money(op, 'pay', `${url}/charges`))
  const failure = await failureOf({ ...ORDERED, next: renamed.app })
  expect(failure.problem).toContain('job is parked (STEP_CHANGED)')
  expect(faultsIn(failure.story)).toMatch(/^! the next release is deployed/)
})

/** The same handler, after a migration. */
async function migrated(given: Parameters<typeof ORDERED.app>[0]) {
  await given.pool.query('alter table seats add column if not exists since int')
  return ORDERED.app(given)
}

test('each schedule begins with the tables of the first release', async () => {
  const seen = new Set<string>()
  await explore({
    ...ORDERED,
    next: migrated,
    async check({ query, faults }) {
      const columns = await query(`select from information_schema.columns where table_name = 'seats'`)
      seen.add(`${faults.includes('deploy') ? 'deployed' : 'not deployed'}: ${columns.length}`)
    },
  })
  expect([...seen]).toEqual(['not deployed: 1', 'deployed: 2'])
})

test('a deploy shows a migration that fails on the rows of a running job', async () => {
  const next: typeof migrated = async (given) => {
    await given.pool.query('alter table seats add column since int not null')
    return ORDERED.app(given)
  }
  const { problem, story } = await failureOf({ ...ORDERED, next, strict: false })
  expect([problem, story.at(-1)]).toEqual([
    expect.stringMatching(/^`next` fails: .*null values/),
    '! the next release is deployed',
  ])
})

test('a rollback shows a former release that goes wrong on the new tables', async () => {
  const former = ofHandler(async (op, url) => {
    await money(op, 'charge', `${url}/charges`)
    await op.transaction('sell', async ({ tx }) => {
      const { fields } = await tx.query('select * from seats')
      if (fields.length === 1) await tx.query(`insert into seats values ('sold')`)
    })
  })
  const check: Options['check'] = async ({ query, provider }) =>
    (await query('select from seats')).length === provider.count()
  const failure = await failureOf({ ...former, next: migrated, check, faultsMax: 2 })
  expect(faultsIn(failure.story)).toMatch(
    /is deployed.*\n! the deploy is rolled back.*\n! the next release is deployed again$/,
  )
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
